/* SPDX-License-Identifier: Apache-2.0
 *
 * overlay: sets of a zone that have more records for a while than its file says: the answers to
 * ACME's challenges. Only a set that is there can grow, so whatever a signed zone denies stays
 * true. Made by one thread for one set of zones; then a snapshot that workers read.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/dnssec/steered_sig_cache.h"

struct overlay_set {
	const struct rr_image *original;                       /* the zone's */
	const struct rr_image *records[SIGN_BOOK_MAX_RECORDS]; /* one each; the original's first */
	size_t n_records;
	const struct rr_image *signatures; /* NULL: the zone is not signed */
	struct overlay_set *next;
};

struct overlay {
	struct snapshot snapshot;
	struct zone_set *zones; /* a reference */
	struct sign_book *book; /* likewise */
	struct arena memory;
	struct overlay_set *sets;
};

/* Errors: -ENOMEM. */
int overlay_new(struct zone_set *zones, int64_t now_s, struct overlay **ret_overlay);
void overlay_unref(struct overlay *overlay); /* NULL is fine */
/* One more record, of at most 255 bytes, in the TXT set `original` of that name; whom->signer is
 * NULL in a zone that is not signed. Errors, after which it answers as before: -ENOSPC (the set is
 * full), -ENOMEM, -EIO. */
int overlay_add_text(struct overlay *overlay, const struct sign_whom *whom,
		     const struct rr_image *original, struct span text);
/* NULL: the set is as its zone has it. */
struct overlay_set *overlay_find(const struct overlay *overlay, const struct rr_image *original);
