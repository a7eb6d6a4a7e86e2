/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_pick: load balancing over a named group of origins.
 *
 * Only the owning worker's thread uses a pool. Health comes from snapshots that the worker swaps
 * between loop iterations, and load from the shared counters of origin_stats.h, so a pick never
 * waits or locks.
 *
 * Origins form three tiers: local (in this zone or in none), remote and backup. Remote origins get
 * what the local ones cannot serve, and backups are the last resort. A member of weight 0 gets only
 * sticky clients. A half-open member gets one trial request per edge (outlier_detection.h).
 *
 * A try calls pool_pick(), pool_on_response() if a response head arrives, and pool_done() once.
 */
#pragma once

#include "edge/origin/origin_stats.h"
#include "edge/origin/pool_conf.h"

struct origin; /* edge/origin/origin.h; opaque here */
struct pool;

enum pool_table { POOL_RING, POOL_MAGLEV };

struct pool_setup {
	enum pool_policy policy;
	enum pool_table table;
	uint32_t load_factor_pct; /* hashing: maximum load relative to the mean; 0: no limit */
	uint32_t load_floor;      /* loads up to this are exempt from load_factor_pct */
	int64_t slow_start_ms;    /* time for a recovered origin to reach full weight; 0: none */
	uint32_t zone_min_up_pct; /* remote origins idle if this much is up locally; 0: any */
	uint64_t seed;            /* differs per worker */
	bool record_results;      /* record results for outlier detection */
};

struct pool_member {
	uint64_t id;       /* stable across snapshots */
	uint32_t weight;   /* 0: sticky clients only */
	uint32_t max_busy; /* requests in flight, over all workers; 0: no limit */
	bool up;
	bool half_open;      /* not up, except for one trial request */
	bool is_last_resort; /* not up, except for a retry that has no other origin left */
	bool backup;
	bool remote;                /* in another zone */
	uint64_t sticky;            /* its sticky cookie value; 0: none */
	struct origin *origin;      /* borrowed while it is a member */
	struct origin_stats *stats; /* borrowed like `origin` */
};

int pool_new(const struct pool_setup *setup, struct pool **ret_pool); /* Errors: -ENOMEM */
void pool_free(struct pool *pool); /* accepts NULL; no pick may be outstanding */
/* Replaces the members; those that stay keep their virtual time. Errors: -ENOMEM (no change). */
int pool_set(struct pool *pool, const struct pool_member *members, size_t n_members);
/* Counts requests in `all`, which workers share, instead of privately. Takes one reference. */
void pool_share_stats(struct pool *pool, struct origin_stats *all);
void pool_clear(struct pool *pool); /* removes all members */

enum { POOL_MAX_TRIED = 8 };
struct pool_tried {
	uint64_t ids[POOL_MAX_TRIED];
	size_t n;
};
void pool_tried_add(struct pool_tried *tried, uint64_t id); /* ignored when full */

struct pool_request {
	uint64_t key_hash; /* of the client address or the key; 0: pick at random */
	uint64_t sticky;   /* its sticky cookie value; 0: none */
	uint64_t pinned;   /* id of the origin that holds its login; overrides `sticky`; 0: none */
};

/* An origin for one try, which counts as in flight until pool_done(). `origin` and `stats` are
 * borrowed: the pick's holder must keep the origin alive. */
struct pool_pick {
	struct pool *pool; /* NULL: not outstanding */
	struct origin *origin;
	struct origin_stats *stats;
	uint64_t id;
	uint64_t sticky; /* the cookie value to set; 0: unchanged or none */
	struct pool_slot *slot;
	uint32_t generation; /* the pool's generation that `slot` belongs to */
	bool responded;
	bool is_trial;
};

enum pool_outcome {
	POOL_PICKED = 0,
	POOL_ALL_DOWN = 1,  /* no origin is up: respond with 503 */
	POOL_ALL_TRIED = 2, /* every healthy origin was tried: give up */
	POOL_ALL_BUSY = 3,  /* every healthy, untried origin is at max_busy: queue, or 503 */
};
int pool_pick(struct pool *pool, const struct pool_request *request, const struct pool_tried *tried,
	      mono_t now, struct pool_pick *ret_pick);

enum pool_result {
	POOL_OK,          /* a status below 500 */
	POOL_STATUS,      /* 5xx */
	POOL_UNREACHABLE, /* the connection or TLS handshake failed */
	POOL_BROKEN,      /* timeout, reset or protocol error */
	POOL_CANCELLED,   /* not the origin's fault: cancelled, or a local error */
};
/* Records a response head. `latency_us` counts from the start of sending the request. */
void pool_on_response(struct pool_pick *pick, unsigned status, int64_t latency_us, mono_t now);
/* Ends the try. After pool_on_response(), only a POOL_BROKEN result counts. Does nothing if the
 * pick is not outstanding. */
void pool_done(struct pool_pick *pick, enum pool_result result);
