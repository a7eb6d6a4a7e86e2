/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_priv: the pool as the policies see it. Each pick_*.c proposes a slot in a few steps,
 * whatever the pool's size, or gives up; pool_tier.c then scans for any eligible slot.
 */
#pragma once

#include "core/base/obj.h"
#include "core/base/rng.h"
#include "edge/balance/consistent_hash.h"
#include "edge/balance/pool.h"

/* A member and its balancing state. */
struct pool_seat {
	struct pool_member member;
	size_t tier; /* N_TIERS: gets no new clients */
	/* The heap's order: lowest load, then earliest virtual time. */
	uint64_t load, turn;
	size_t place; /* SIZE_MAX: not in the heap */
};

#define POOL_KIND OBJ_KIND('p', 'o', 'o', 'l')

enum { TIER_NEAR, TIER_FAR, TIER_BACKUP, N_TIERS };

struct pool_tier {
	struct pool_seat **seats; /* all; sorted by id for hashing */
	size_t n_seats;
	struct pool_seat **up; /* the healthy ones; starts with the heap, if any */
	size_t n_up, n_heap;
	uint64_t *sums; /* cumulative weights of up[] */
	uint64_t weight, weight_up;
	uint64_t turn;           /* of the last pick; new members start here */
	struct key_table *table; /* owned; NULL: no hashing, or no members */
	size_t cursor;           /* where the next scan starts */
};

struct pool {
	uint32_t kind;
	struct pool_setup setup;
	struct rng rng;
	struct origin_stats *all; /* a reference; the pool's n_busy over all workers */
	uint32_t seating;         /* changes whenever the slots are replaced */
	struct pool_seat *seats;  /* owned, as are the tiers' arrays */
	struct pool_seat **by_id, **by_sticky, **trials;
	size_t n_seats, n_sticky, n_trials;
	uint32_t near_pct; /* share of picks that try the local tier first */
	struct pool_tier tiers[N_TIERS];
};

struct pool_choice {
	struct pool *pool;
	struct pool_tier *tier;
	const struct pool_request *request;
	const struct pool_tried *tried;
	mono_t now;
};

bool seat_is_tried(const struct pool_choice *choice, const struct pool_seat *seat);
bool seat_is_full(const struct pool_seat *seat);
static inline bool seat_fits(const struct pool_choice *choice, const struct pool_seat *seat)
{
	return seat->member.up && !seat_is_full(seat) && !seat_is_tried(choice, seat);
}
/* Returns the effective share of the weight: 100, or from 10 during slow start. */
uint32_t seat_ramp_pct(const struct pool_choice *choice, const struct pool_seat *seat);

/* ---- pool_tier.c ---- */

/* Sorts pool->slots into tiers, reusing hash tables of the `old` pool. Errors: -ENOMEM. */
int tiers_make(struct pool *pool, struct pool *before);
void tiers_free(struct pool *pool);
/* Scans all slots round robin for an eligible one, after a policy gave up. NULL: there is none. */
struct pool_seat *tier_any(const struct pool_choice *choice);

/* ---- server_heap.c ---- */

void seat_heap_make(struct pool_tier *tier);
/* Call this after the slot's load or virtual time changed. */
void seat_heap_moved(struct pool_tier *tier, struct pool_seat *seat);
/* Returns the first untried slot, or NULL if none is found in a few steps. `refresh` may update the
 * top slot's load or virtual time; it then returns true, and the search continues. */
typedef bool (*seat_renew_fn)(const struct pool_choice *choice, struct pool_seat *seat);
struct pool_seat *seat_heap_first(const struct pool_choice *choice, seat_renew_fn renew);
/* Advances the slot's virtual time by 1/weight. */
void seat_turn_over(const struct pool_choice *choice, struct pool_seat *seat);
/* Returns the virtual time of a newly healthy slot: `offset` / 2^32 into its first round. */
uint64_t seat_turn_first(const struct pool_tier *tier, const struct pool_seat *seat,
			 uint32_t chance);

/* ---- policies: NULL if no slot is found in a few steps ---- */

struct pool_seat *pick_round_robin(const struct pool_choice *choice);
struct pool_seat *pick_least_connections(const struct pool_choice *choice);
struct pool_seat *pick_random_two(const struct pool_choice *choice);
struct pool_seat *pick_hash(const struct pool_choice *choice);
struct pool_seat *pick_first_available(const struct pool_choice *choice);

/* Called after a slot was acquired or released. */
void pick_round_robin_taken(const struct pool_choice *choice, struct pool_seat *seat);
void pick_least_connections_taken(const struct pool_choice *choice, struct pool_seat *seat);
void pick_least_connections_done(struct pool *pool, struct pool_seat *seat);
