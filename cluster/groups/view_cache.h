/* SPDX-License-Identifier: Apache-2.0
 *
 * view_cache: what one view leaves for the next: decoded members and summary pages, an index of the
 * pages' rows, and the memory of recent views. For merged_view.c, which calls the functions in the
 * order of this file. One thread at a time.
 */
#pragma once

#include "cluster/groups/groups_priv.h"

/* The pages of one reporter that the next view uses. */
struct cached_summary {
	const struct member *reporter;
	struct view *holder; /* a reference; it holds the pages and owns `region` */
	const char *region;
	bool lacks_page;
	/* Set by the caller, for each view. */
	int rank;
	bool is_from_member_cache;
};

struct cached_row {
	struct member_id id;
	const struct view_member *edge; /* without a region */
	struct cached_summary *summary;
	/* Copied from `edge`, which is then not read for a recycled view that already has it. */
	uint64_t details_id;
	struct view_service *services;
	enum member_state state;
	uint8_t page, index;
	bool is_forgotten;
};

void view_cache_begin(struct view_cache *cache, struct groups *groups);
/* Decodes the reporter's changed pages, except those that `first` (or NULL) has published too. The
 * result is borrowed until the next view. NULL: out of memory. */
struct cached_summary *view_cache_summary(struct view_cache *cache, const struct member *reporter,
					  const struct member *first);
/* Lists the rows of those summaries, sorted by id. False: out of memory, now or before. */
bool view_cache_rows(struct view_cache *cache, const struct cached_row **ret_rows, size_t *ret_n);
/* Memory for one use per view, which causes no page faults the next time. NULL: out of memory. */
void *view_cache_scratch(struct view_cache *cache, size_t len);
/* Returns a view that holds the summaries. The caller owns it, and must overwrite every member.
 * `middle` is the id of member n_members / 2. NULL: out of memory. */
struct view *view_cache_take_view(struct view_cache *cache, size_t n_members,
				  const struct member_id *middle);
uint8_t view_cache_secrets(struct view_cache *cache, const struct member *member); /* as bits */
/* Overwrites `out` with a member that is known from its own facts. False: out of memory. */
bool view_cache_member(struct view_cache *cache, const struct member *member, struct view *view,
		       struct view_member *out);
/* Drops what this view did not use, or everything if the view could not be built. */
void view_cache_end(struct view_cache *cache, bool has_failed);
