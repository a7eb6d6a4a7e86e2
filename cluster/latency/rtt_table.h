/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_table: the round-trip times of an edge's clients, by their networks, in bounded memory; and
 * what of that is worth telling. Pure. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_digest.h"
#include "core/base/clock.h"

struct rtt_table;

enum {
	RTT_TABLE_MIN_BYTES = 16 * 1024,
	RTT_TABLE_EDGE_BYTES =
		7700 * 1000, /* holds 100,000 narrow networks, and 10,000 wider ones */
};

/* It never has more than `max_bytes`, at least RTT_TABLE_MIN_BYTES. `seed`: of its hashes, which
 * clients must not guess. Errors: -ENOMEM. */
int rtt_table_new(size_t max_bytes, uint64_t seed, struct rtt_table **ret_table);
void rtt_table_free(struct rtt_table *table); /* NULL is fine */

/* One connection from a narrow network. */
void rtt_table_add(struct rtt_table *table, net_key net, uint32_t rtt_us, mono_t now);

/* What another table has told. */
void rtt_table_merge(struct rtt_table *table, const struct digest_row *row, mono_t now);
size_t rtt_table_n_nets(const struct rtt_table *table);

/* The next row that is news since it was last given: its median has moved by two steps, its samples
 * have doubled, or it has had one after an hour. False: none is. */
bool rtt_table_next_news(struct rtt_table *table, mono_t now, struct digest_row *ret_row);

/* How far one reader has come; the table keeps nothing of him. Zero: he knows nothing. Any value is
 * safe. */
struct rtt_bookmark {
	uint32_t known;   /* he has all up to this edition */
	uint32_t reading; /* ... and up to this one, before the slot */
	uint32_t slot;    /* 0: he has read to the end */
};

/* At most `max` (not 0) of the rows that rtt_table_next_news() has given since the bookmark, each
 * as it was then, but for its age. Moves the bookmark. Returns how many. */
size_t rtt_table_read(struct rtt_table *table, struct rtt_bookmark *mark, mono_t now, size_t max,
		      struct digest_row *ret_rows);
