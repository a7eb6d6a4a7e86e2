/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_table: stores the round-trip times of an edge's clients by network, in bounded memory, and
 * finds the changes that are worth reporting. Pure. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/clock.h"

struct rtt_table;

enum {
	RTT_TABLE_MIN_BYTES = 20 * 1024,
	RTT_TABLE_EDGE_BYTES =
		9350 * 1000, /* holds 100,000 narrow networks, and 10,000 wider ones */
};

/* The table never exceeds `max_bytes`, which is at least RTT_TABLE_MIN_BYTES. `seed` keys its hash,
 * and clients must not be able to guess it. Errors: -ENOMEM. */
int rtt_table_new(size_t max_bytes, uint64_t seed, struct rtt_table **ret_table);
void rtt_table_free(struct rtt_table *table); /* NULL is fine */

/* Adds one connection from a /24 or /48. */
void rtt_table_add(struct rtt_table *table, net_key net, uint32_t rtt_us, mono_t now);

/* Notes that a client of a network in the table is being served. */
void rtt_table_add_arrival(struct rtt_table *table, net_key net, enum loss_sample loss, mono_t now);
/* Marks the steady networks that have stopped arriving. Returns false if no steady one is left. */
bool rtt_table_find_stopped(struct rtt_table *table, mono_t now);

/* Adds a row that another table has reported. */
void rtt_table_merge(struct rtt_table *table, const struct digest_row *row, mono_t now);
size_t rtt_table_n_nets(const struct rtt_table *table);

/* Returns the next row that has changed since it was last returned: its median moved by two steps,
 * its samples doubled, or it has a new sample after an hour. Returns false if there is none. */
bool rtt_table_next_change(struct rtt_table *table, mono_t now, struct digest_row *ret_row);

/* A reader's position; the table keeps no reader state. Zero is the start. Any value is safe. */
struct rtt_cursor {
	uint32_t known;   /* the reader has everything up to this version */
	uint32_t reading; /* ... and up to this one in the slots before `slot` */
	uint32_t slot;    /* 0: the reader has reached the end */
};

/* Copies at most `max` (not 0) rows that rtt_table_next_change() has returned since the cursor, as
 * they were then except for their age, and those whose path is news. Advances the cursor, and
 * returns the number of rows. */
size_t rtt_table_read(struct rtt_table *table, struct rtt_cursor *cursor, mono_t now, size_t max,
		      struct digest_row *ret_rows);
