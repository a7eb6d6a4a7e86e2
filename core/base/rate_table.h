/* SPDX-License-Identifier: Apache-2.0
 *
 * rate_table: a number for each of many keys that strangers choose, in a fixed piece of memory
 * that all workers share and that outlives a reload.
 *
 * A key is known by its 64 bits of a keyed hash: among a million keys the chance that any two are
 * one is 3 in 100 million, and nobody can look for such a pair. It has its place in one of many
 * small sets, each behind a lock of its own that is held for some ten instructions.
 *
 * What a key's number says can get old: then its place is free, without anybody who tidies up. When
 * all places of a set hold what still counts, the least of them may be forgotten for a new key.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/span.h"

struct limit_table;

/* For so many keys at a time, 64 bytes each: when there are that many, one new one in 4000 finds
 * its set full. One reference, for the caller. Any thread. Errors: -ENOMEM. */
int limit_table_new(size_t n_keys, struct limit_table **ret_table);
struct limit_table *limit_table_ref(struct limit_table *table);
void limit_table_unref(struct limit_table *table); /* NULL is fine */

enum limit_find {
	LIMIT_FOUND,  /* or new: then the number is `idle` */
	LIMIT_FORGOT, /* new, and another was forgotten that still counted */
	LIMIT_FULL,   /* new, and there is no place: nothing is held */
};

struct limit_place {
	struct limit_set *set;
	int64_t *number; /* the key's own until limit_table_leave() */
};

/* Numbers up to `idle` say nothing any more. `forgets`: the least may go when all say something. */
enum limit_find limit_table_enter(struct limit_table *table, struct span key, int64_t idle,
				  bool forgets, struct limit_place *ret_place);
void limit_table_leave(struct limit_place *place);

/* How much of a limit is this edge's to give, in thousandths: all at first. It is the one thing
 * that whoever knows how busy the region's other edges are has to say; kept here, because it is
 * about what is counted and has to outlive a reload, too. Any thread. */
enum { LIMIT_WHOLE_SHARE = 1000 };
void limit_table_set_share(struct limit_table *table, uint32_t share); /* from 1 */
/* This edge's part of so many; at least 1. */
uint64_t limit_table_part(const struct limit_table *table, uint64_t whole);
