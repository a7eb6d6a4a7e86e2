/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_priv: what the policies see of a pool. Each policy is one pick_*.c: it proposes a seat in a
 * few steps, however many there are, or gives up; then whoever fits is looked for in pool_tier.c.
 */
#pragma once

#include "core/base/obj.h"
#include "core/base/rng.h"
#include "edge/balance/consistent_hash.h"
#include "edge/balance/pool.h"

/* A member and what the policies remember of it. */
struct pool_seat {
	struct pool_member member;
	size_t tier; /* N_TIERS: no new client gets it */
	/* In the heap: who has the least load, of these whose turn is the earliest. */
	uint64_t load, turn;
	size_t place; /* there; SIZE_MAX: it is not in it */
};

#define POOL_KIND OBJ_KIND('p', 'o', 'o', 'l')

enum { TIER_NEAR, TIER_FAR, TIER_BACKUP, N_TIERS };

struct pool_tier {
	struct pool_seat **seats; /* all; for hashing in the order of their ids */
	size_t n_seats;
	struct pool_seat **up; /* of these who are up; first the heap, if the policy has one */
	size_t n_up, n_heap;
	uint64_t *sums; /* of the weights of up[], each with all before it */
	uint64_t weight, weight_up;
	uint64_t turn;           /* of who was chosen last: where a newcomer begins */
	struct key_table *table; /* owned; NULL: no hashing, or nobody is there */
	size_t cursor;           /* where the next look around begins */
};

struct pool {
	uint32_t kind;
	struct pool_setup setup;
	struct rng rng;
	struct origin_stats *all; /* a reference: n_busy of the whole pool, in all workers */
	uint32_t seating;         /* counts pool_set(): a seat is of one of them */
	struct pool_seat *seats;  /* owned, as is what the tiers point to */
	struct pool_seat **by_id, **by_sticky, **trials;
	size_t n_seats, n_sticky, n_trials;
	uint32_t near_pct; /* so many of hundred begin with those near */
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
/* How much of its weight counts, 10 to 100: less while it starts slowly. */
uint32_t seat_ramp_pct(const struct pool_choice *choice, const struct pool_seat *seat);

/* ---- pool_tier.c -------------------------------------------------------------------------------
 */

/* Who sits where: the tiers of pool->seats. `before`: the pool as it was. Errors: -ENOMEM. */
int tiers_make(struct pool *pool, struct pool *before);
void tiers_free(struct pool *pool);
/* Any that fits, by turns; NULL: none does. Looks at all of them: for when a policy gives up. */
struct pool_seat *tier_any(const struct pool_choice *choice);

/* ---- server_heap.c
 * -------------------------------------------------------------------------------
 */

void seat_heap_make(struct pool_tier *tier);
/* It has another load or another turn than before. */
void seat_heap_moved(struct pool_tier *tier, struct pool_seat *seat);
/* The first that was not tried. `renew` brings a seat's load up to date, or takes its turn from it;
 * true: it did, look again. NULL: none was found soon. */
typedef bool (*seat_renew_fn)(const struct pool_choice *choice, struct pool_seat *seat);
struct pool_seat *seat_heap_first(const struct pool_choice *choice, seat_renew_fn renew);
/* It had its turn; the next comes the sooner the more it weighs. */
void seat_turn_over(const struct pool_choice *choice, struct pool_seat *seat);
/* Where who has just come up begins: somewhere within its first round. */
uint64_t seat_turn_first(const struct pool_tier *tier, const struct pool_seat *seat,
			 uint32_t chance);

/* ---- policies: NULL: none was found soon -------------------------------------------------------
 */

struct pool_seat *pick_round_robin(const struct pool_choice *choice);
struct pool_seat *pick_least_connections(const struct pool_choice *choice);
struct pool_seat *pick_random_two(const struct pool_choice *choice);
struct pool_seat *pick_hash(const struct pool_choice *choice);
struct pool_seat *pick_first_available(const struct pool_choice *choice);

/* The seat has been taken, or given back. */
void pick_round_robin_taken(const struct pool_choice *choice, struct pool_seat *seat);
void pick_least_connections_taken(const struct pool_choice *choice, struct pool_seat *seat);
void pick_least_connections_done(struct pool *pool, struct pool_seat *seat);
