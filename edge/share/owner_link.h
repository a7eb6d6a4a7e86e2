/* SPDX-License-Identifier: Apache-2.0
 *
 * owner_link: one worker's connections to another edge that owns cache keys, and whether that edge
 * is reachable. Private to edge/share; the worker's thread.
 */
#pragma once

#include "edge/share/owners.h"

struct owner_link {
	uint32_t kind;
	bool is_unreachable;
	struct owner_peer peer;
	struct member_id id;
	mono_t unlisted_at; /* MONO_NEVER: it has an edge */
	SLIST_ENTRY(owner_link) next;

	/* Private. */
	const struct rescue_targets_setup *setup;
	const char *region;
	char pool_name[sizeof("share:") + VIEW_NAME_MAX];
	struct pool_conf conf;
	struct loop_timer timer;
	struct conn *probe;
	mono_t failed_at;
	int64_t backoff_ms;
};

/* Borrows its arguments. The link has no edge yet. Returns NULL without memory. */
struct owner_link *owner_link_new(const struct rescue_targets_setup *setup, const char *region);
void owner_link_free(struct owner_link *link);
/* An unchanged edge keeps its connections. Errors: -ENOMEM. */
int owner_link_set_edge(struct owner_link *link, struct rescue_edge edge, const char *name,
			uint64_t certificate_hash);
/* Maintains a standby connection. Call it once per second. */
void owner_link_keep_open(struct owner_link *link);
/* Closes the connections when their requests have ended. */
void owner_link_unlist(struct owner_link *link);
