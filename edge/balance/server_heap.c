/* SPDX-License-Identifier: Apache-2.0
 *
 * server_heap: a min-heap of origins for weighted scheduling. As in fair queueing, each pick
 * advances an origin's virtual time by 1/weight, and the earliest is next. Weights 5, 1, 1 thus
 * give a b a a a c a rather than a a a a a b c, and a pick is O(log n) for any weights.
 */
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

/* The steps before a search gives up, and the resolution of virtual time. */
enum { MAX_LOOKS = 32, TURN_BITS = 30 };

/* Virtual times wrap around, so only their difference counts. */
static bool is_before(const struct pool_seat *a, const struct pool_seat *b)
{
	if (a->load != b->load)
		return a->load < b->load;
	return (int64_t)(a->turn - b->turn) < 0;
}

static void put(struct pool_tier *tier, size_t place, struct pool_seat *seat)
{
	tier->up[place] = seat;
	seat->place = place;
}

static void rise(struct pool_tier *tier, struct pool_seat *seat)
{
	size_t place = seat->place;

	while (place > 0 && is_before(seat, tier->up[(place - 1) / 2])) {
		put(tier, place, tier->up[(place - 1) / 2]);
		place = (place - 1) / 2;
	}
	put(tier, place, seat);
}

static void sink(struct pool_tier *tier, struct pool_seat *seat)
{
	size_t place = seat->place;

	for (;;) {
		size_t child = 2 * place + 1;
		if (child + 1 < tier->n_heap && is_before(tier->up[child + 1], tier->up[child]))
			child++;
		if (child >= tier->n_heap || !is_before(tier->up[child], seat))
			break;
		put(tier, place, tier->up[child]);
		place = child;
	}
	put(tier, place, seat);
}

void seat_heap_moved(struct pool_tier *tier, struct pool_seat *seat)
{
	MUST(seat->place < tier->n_heap && tier->up[seat->place] == seat);
	rise(tier, seat);
	sink(tier, seat);
}

void seat_heap_make(struct pool_tier *tier)
{
	tier->n_heap = tier->n_up;
	for (size_t i = 0; i < tier->n_up; i++)
		tier->up[i]->place = i;
	for (size_t i = tier->n_up; i-- > 0;)
		sink(tier, tier->up[i]);
}

/* Parks the top slot behind the heap until heap_restore(). */
static void set_aside(struct pool_tier *tier)
{
	struct pool_seat *first = tier->up[0];
	struct pool_seat *last = tier->up[--tier->n_heap];

	put(tier, tier->n_heap, first);
	if (last == first)
		return;
	put(tier, 0, last);
	sink(tier, last);
}

static void take_back(struct pool_tier *tier)
{
	while (tier->n_heap < tier->n_up)
		rise(tier, tier->up[tier->n_heap++]);
}

struct pool_seat *seat_heap_first(const struct pool_choice *choice, seat_renew_fn renew)
{
	struct pool_tier *tier = choice->tier;
	struct pool_seat *found = NULL;

	MUST(tier->n_heap == tier->n_up);
	for (unsigned i = 0; i < MAX_LOOKS && tier->n_heap > 0 && !found; i++) {
		struct pool_seat *first = tier->up[0];
		MUST(first);
		if (renew(choice, first))
			seat_heap_moved(tier, first);
		else if (seat_is_full(first))
			break;
		else if (seat_is_tried(choice, first))
			set_aside(tier);
		else
			found = first;
	}
	take_back(tier);
	return found;
}

static uint64_t stride(uint32_t weight, uint32_t pct)
{
	return ((uint64_t)1 << TURN_BITS) / ((uint64_t)weight * pct);
}

void seat_turn_over(const struct pool_choice *choice, struct pool_seat *seat)
{
	struct pool_tier *tier = choice->tier;
	uint64_t step = stride(seat->member.weight, seat_ramp_pct(choice, seat));

	/* A slot that was busy for a long time must not catch up in a burst. */
	if ((int64_t)(tier->turn - seat->turn) > (int64_t)step)
		seat->turn = tier->turn - step;
	if ((int64_t)(seat->turn - tier->turn) > 0)
		tier->turn = seat->turn;
	seat->turn += step;
}

uint64_t seat_turn_first(const struct pool_tier *tier, const struct pool_seat *seat,
			 uint32_t chance)
{
	return tier->turn + (stride(seat->member.weight, 100) * chance >> 32);
}
