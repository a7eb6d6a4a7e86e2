/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_usage: the requests that busy keys of `scope: cluster` limits were granted since the last
 * report, in a table of fixed size. Its size bounds the traffic between edges. Plain values.
 */
#pragma once

#include "core/base/span.h"

enum {
	LIMIT_MAX_ROWS = 2048,
	LIMIT_USAGE_WAYS = 16,
	LIMIT_USAGE_SETS = LIMIT_MAX_ROWS / LIMIT_USAGE_WAYS,
	LIMIT_MAX_ADMITTED = 0xffffff,
};

/* A full table keeps the rows with the highest priority, then the highest `n_used`. On the wire. */
enum limit_priority { LIMIT_KEY_NEW, LIMIT_KEY_REPEATED, LIMIT_KEY_THROTTLED };

struct limit_row {
	uint64_t key;        /* a keyed hash */
	uint32_t limit;      /* a hash of the guard's and the limit's name */
	uint32_t n_admitted; /* up to LIMIT_MAX_ADMITTED */
	uint32_t n_used;     /* how much of the key's burst is used up */
	uint8_t priority;    /* enum limit_priority */
};

/* Zeros are an empty table. */
struct limit_usage {
	uint8_t n_rows[LIMIT_USAGE_SETS];
	struct limit_row rows[LIMIT_USAGE_SETS][LIMIT_USAGE_WAYS];
};

/* One edge's message to another. */
struct limit_report {
	uint16_t gap_ms;  /* since the sender's previous report to this edge */
	uint16_t n_edges; /* in the cluster, as far as the sender knows */
	const struct limit_row *rows;
	size_t n_rows;      /* up to LIMIT_MAX_ROWS */
	bool has_no_limits; /* the sender only relays, and expects no keep-alives */
};

/* Adding or subtracting a row touches only this set. */
static inline size_t limit_usage_set(const struct limit_row *row)
{
	return (row->key ^ row->limit) % LIMIT_USAGE_SETS;
}

/* False: the set is full, so this row or a less important one was dropped. */
bool limit_usage_add(struct limit_usage *usage, const struct limit_row *row);
void limit_usage_subtract(struct limit_usage *usage, const struct limit_row *row);
/* Copies the rows that have requests, at most LIMIT_MAX_ROWS, and returns their number. */
size_t limit_usage_list(const struct limit_usage *usage, struct limit_row *ret_rows);
void limit_usage_clear(struct limit_usage *usage);
