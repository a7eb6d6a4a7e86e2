/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_limit: counts each client's connections, and evicts idle ones at the connection limit.
 *
 * All threads share a fixed table of counters, indexed by a keyed hash of the client's address.
 * Clients that collide are counted together. Among 50,000 clients, one in twenty collides, mostly
 * with a client that has one or two connections.
 *
 * Each thread keeps its conns in a conn_set. Eviction samples the set at random, and closes the
 * evictable conn whose client has the most connections. Busy conns are never evicted, and the set
 * costs nothing while there is spare capacity.
 */
#pragma once

#include <stdatomic.h>

#include "core/base/addr.h"
#include "core/base/rng.h"

struct conn;

/* ---- connections per client: any thread ---- */

struct crowd_counts;

/* Reserves 4 MiB; only the pages that clients hash to become resident. Errors: -ENOMEM. */
int crowd_counts_new(struct crowd_counts **ret_counts);
void crowd_counts_free(struct crowd_counts *counts); /* NULL is fine */
/* Returns the counter of a client prefix, or NULL for an empty prefix (a Unix socket). */
_Atomic uint32_t *crowd_count_of(struct crowd_counts *counts, const struct prefix *client);

/* ---- the conns of one thread ---- */

/* Embedded in the conn. */
struct crowd_member {
	struct crowd *crowd; /* NULL: not in a set */
	uint32_t at;
	/* State of the RTT sampler. */
	uint32_t time_at_s : 31; /* 0: never */
	uint32_t is_nudged : 1;
};

struct crowd {
	struct conn **conns; /* in no order; owned */
	uint32_t n, room;
	struct rng rng;
};

void crowd_init(struct crowd *crowd);
void crowd_fini(struct crowd *crowd); /* the set must be empty */
/* Errors: -ENOMEM. */
int crowd_join(struct crowd *crowd, struct conn *conn);
void crowd_leave(struct crowd_member *member); /* does nothing if it is in no set */
/* Evicts one conn whose client has at least `min_client_conns` connections. Returns false if the
 * sample has no such conn that is evictable. */
bool crowd_make_room(struct crowd *crowd, uint32_t n_own);
