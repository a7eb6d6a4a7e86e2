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

struct conn_counts;

/* Reserves 4 MiB; only the pages that clients hash to become resident. Errors: -ENOMEM. */
int conn_counts_new(struct conn_counts **ret_counts);
void conn_counts_free(struct conn_counts *counts); /* NULL is fine */
/* Returns the counter of a client prefix, or NULL for an empty prefix (a Unix socket). */
_Atomic uint32_t *conn_counts_find(struct conn_counts *counts, const struct prefix *client);

/* ---- the conns of one thread ---- */

/* Embedded in the conn. */
struct conn_set_entry {
	struct conn_set *set; /* NULL: not in a set */
	uint32_t index;
	/* State of the RTT sampler. */
	uint32_t sample_at_s : 31; /* 0: never */
	uint32_t is_pinged : 1;
	uint32_t n_segments, n_lost : 24; /* at the last loss sample */
	uint32_t round : 8; /* the set's, at the conn's last activity; 0: not watched */
};

struct conn_set {
	struct conn **conns; /* in no order; owned */
	uint32_t n, capacity;
	struct rng rng;
	/* Runs when a watched conn first hears from its peer in a round. */
	void (*on_activity)(struct conn *conn, void *arg);
	void *arg;
	uint8_t round;
};

void conn_set_init(struct conn_set *set);
void conn_set_fini(struct conn_set *set); /* the set must be empty */
/* Errors: -ENOMEM. */
int conn_set_add(struct conn_set *set, struct conn *conn);
void conn_set_remove(struct conn_set_entry *entry); /* does nothing if it is in no set */
/* Evicts one conn whose client has at least `min_client_conns` connections. Returns false if the
 * sample has no such conn that is evictable. */
bool conn_set_evict_one(struct conn_set *set, uint32_t min_client_conns);
/* Whether a sample has an evictable conn, of any client. */
bool conn_set_can_evict(struct conn_set *set);
