/* SPDX-License-Identifier: Apache-2.0
 *
 * pool: a named group of origins and the way one of them is chosen.
 *
 * A pool lives in one worker and is touched by that worker's thread only. It learns who is up from
 * snapshots that the worker swaps between two loop turns, and how busy they are from the lines of
 * origin_stats.h, which all workers share; so a choice never waits and never locks.
 *
 * Origins stand in three tiers: those near (in our zone, or in none), those far, and the backups.
 * The far ones get what the near ones cannot carry; a backup is asked when nobody else can be. A
 * member of weight 0 gets nobody but who sticks to it already. One on trial gets a single request
 * of the whole edge, which finds out whether it is well again (edge/balance/outlier_detection.h).
 *
 * A try is pool_pick(), then pool_heard() when the answer's head has come, then pool_done(), once,
 * whatever came of it.
 */
#pragma once

#include "edge/origin/origin_stats.h"

struct origin; /* edge/origin/origin.h; a pool only hands it on */
struct pool;

enum pool_policy {
	POOL_ROUND_ROBIN,       /* smooth and weighted */
	POOL_LEAST_CONNECTIONS, /* fewest requests in hand for its weight; ties by turns */
	POOL_RANDOM_TWO,  /* the better of two drawn by weight: latency times what it has in hand */
	POOL_CLIENT_HASH, /* the same for the same client's address, as far as may be */
	POOL_HASH,        /* likewise, for a key that the configuration names */
	POOL_FIRST_AVAILABLE, /* in the order of the configuration */
};

/* How a hash becomes an origin. */
enum pool_table { POOL_RING, POOL_MAGLEV };

struct pool_setup {
	enum pool_policy policy;
	enum pool_table table;
	uint32_t load_factor_pct; /* of the mean: what hashing gives one origin at most; 0: any */
	uint32_t load_floor;      /* so many in hand are never too many */
	int64_t slow_start_ms;    /* who comes up gets its whole share after that; 0: at once */
	uint32_t zone_min_up_pct; /* with so many of the near up the far get none; 0: with any */
	uint64_t seed;            /* of chance; another for each worker */
	bool records;             /* how members treat requests: for who ejects */
};

struct pool_member {
	uint64_t id;       /* the same for the same origin over all snapshots */
	uint32_t weight;   /* 0: for those alone who stick to it */
	uint32_t max_busy; /* requests in hand, of all workers; 0: no limit */
	bool up;
	bool on_trial;              /* not up, but for the one request */
	bool backup;                /* asked when nobody else can be */
	bool far;                   /* in another zone */
	uint64_t sticky;            /* what a cookie says of it; 0: nothing */
	struct origin *origin;      /* borrowed until it is no member any more */
	struct origin_stats *stats; /* borrowed for as long as the origin */
};

int pool_new(const struct pool_setup *setup, struct pool **ret_pool); /* empty. Errors: -ENOMEM */
void pool_free(struct pool *pool); /* NULL is fine; no pick may be out */
/* These are the members from now on. Who stays keeps its turn. Errors: -ENOMEM (nothing changed).
 */
int pool_set(struct pool *pool, const struct pool_member *members, size_t n_members);
/* The line in which all workers count the requests of this pool; a reference is taken, once. A pool
 * that gets none counts for itself. */
void pool_share(struct pool *pool, struct origin_stats *all);
void pool_clear(struct pool *pool); /* nobody is a member */

/* Origins that one request has tried already. */
enum { POOL_MAX_TRIED = 8 };
struct pool_tried {
	uint64_t ids[POOL_MAX_TRIED];
	size_t n;
};
void pool_tried_add(struct pool_tried *tried, uint64_t id); /* past the limit it forgets */

/* What a request lets the choice hang on. A policy looks at what it needs. */
struct pool_request {
	uint64_t key_hash; /* of the client's address, or of the key; 0: none, chance decides */
	uint64_t sticky;   /* what its cookie says; 0: nothing */
	uint64_t pinned;   /* id of the origin that holds its login; overrides `sticky`; 0: none */
};

/* An origin for one try, which counts as busy there until pool_done(). The origin and its stats are
 * borrowed: who keeps a pick keeps the origin. */
struct pool_pick {
	struct pool *pool; /* NULL: no pick is out */
	struct origin *origin;
	struct origin_stats *stats;
	uint64_t id;
	uint64_t sticky; /* what a cookie is to say from now on; 0: it does, or says nothing */
	struct pool_seat *seat;
	uint32_t seating; /* the pool_set() that the seat is of */
	bool heard;
	bool is_trial;
};

enum pool_outcome {
	POOL_PICKED = 0,
	POOL_ALL_DOWN = 1,  /* nobody is up: answer 503 */
	POOL_ALL_TRIED = 2, /* who is up was tried: give up */
	POOL_ALL_BUSY =
		3, /* who is up and was not tried has max_busy in hand: wait, or answer 503 */
};
int pool_pick(struct pool *pool, const struct pool_request *request, const struct pool_tried *tried,
	      mono_t now, struct pool_pick *ret_pick);

/* What came of a try. */
enum pool_result {
	POOL_OK,          /* an answer below 500 */
	POOL_STATUS,      /* 5xx */
	POOL_UNREACHABLE, /* no connection, or no TLS on it */
	POOL_BROKEN,      /* silent for too long, broke off or broke the protocol */
	POOL_LEFT,        /* nothing can be said: who asked has left, or we failed */
};
/* The answer's head is here, so long after the request began to leave. */
void pool_heard(struct pool_pick *pick, unsigned status, int64_t latency_us, mono_t now);
/* The try is over: the origin has one less in hand. After pool_heard() the result counts only when
 * it is POOL_BROKEN. None out is fine. */
void pool_done(struct pool_pick *pick, enum pool_result result);
