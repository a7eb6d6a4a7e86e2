/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_table: the round-trip times of an edge's clients, by their networks, in bounded memory; and
 * what of that is worth telling. Pure. One thread at a time.
 */
#pragma once

#include "cluster/latency/digest.h"
#include "core/clock.h"

struct rtt_table;

/* It never has more than `max_bytes`. `seed`: of its hashes, which clients must not guess. Errors:
 * -ENOMEM. */
int rtt_table_new(size_t max_bytes, uint64_t seed, struct rtt_table **ret_table);
void rtt_table_free(struct rtt_table *table); /* NULL is fine */

/* One connection from a narrow network. */
void rtt_table_add(struct rtt_table *table, net_key net, uint32_t rtt_us, mono_t now);

/* The next row that is news since it was last given: its median has moved by two steps, its samples
 * have doubled, or it has had one after an hour. False: none is. */
bool rtt_table_next_news(struct rtt_table *table, mono_t now, struct digest_row *ret_row);
