/* SPDX-License-Identifier: Apache-2.0
 *
 * pool: what all policies share: slots, eligibility, the order of tiers and result accounting.
 */
#include "edge/balance/pool.h"

#include "core/base/error.h"
#include "edge/balance/pool_priv.h"

enum { RAMP_MIN_PCT = 10, MAX_RACES = 4 };

int pool_new(const struct pool_setup *setup, struct pool **ret_pool)
{
	struct pool *pool = OBJ_NEW(struct pool, POOL_KIND);

	if (!pool)
		return err_new(-ENOMEM);
	pool->setup = *setup;
	rng_seed(&pool->rng, setup->seed);
	pool->all = origin_stats_new(0);
	if (!pool->all) {
		OBJ_FREE(pool);
		return err_new(-ENOMEM);
	}
	*ret_pool = pool;
	return 0;
}

static void seats_none(struct pool *pool)
{
	pool->seats = NULL;
	pool->by_id = pool->by_sticky = pool->trials = NULL;
	pool->n_seats = pool->n_sticky = pool->n_trials = 0;
}

static void seats_free(struct pool *pool)
{
	tiers_free(pool);
	free(pool->seats);
	free(pool->by_id);
	free(pool->by_sticky);
	free(pool->trials);
	seats_none(pool);
}

void pool_free(struct pool *pool)
{
	if (!pool)
		return;
	seats_free(pool);
	origin_stats_unref(pool->all);
	OBJ_FREE(pool);
}

void pool_share(struct pool *pool, struct origin_stats *all)
{
	if (all == pool->all)
		return;
	MUST(pool->kind == POOL_KIND && origin_stats_busy(pool->all) == 0);
	origin_stats_unref(pool->all);
	pool->all = origin_stats_ref(all);
}

/* ---- slots ---- */

static int compare_u64(uint64_t a, uint64_t b)
{
	return a < b ? -1 : a > b ? 1 : 0;
}

static int compare_ids(const void *a, const void *b)
{
	const struct pool_seat *const *one = a, *const *two = b;

	return compare_u64((*one)->member.id, (*two)->member.id);
}

static int compare_stickies(const void *a, const void *b)
{
	const struct pool_seat *const *one = a, *const *two = b;

	return compare_u64((*one)->member.sticky, (*two)->member.sticky);
}

static struct pool_seat *seat_by_id(const struct pool *pool, uint64_t id)
{
	const struct pool_seat key = { .member = { .id = id } };
	const struct pool_seat *place = &key;
	struct pool_seat **found = NULL;

	if (pool->n_seats)
		found = bsearch(&place, pool->by_id, pool->n_seats, sizeof(struct pool_seat *),
				compare_ids);
	return found ? *found : NULL;
}

static struct pool_seat *seat_by_sticky(const struct pool *pool, uint64_t sticky)
{
	const struct pool_seat key = { .member = { .sticky = sticky } };
	const struct pool_seat *place = &key;
	struct pool_seat **found = NULL;

	if (sticky && pool->n_sticky)
		found = bsearch(&place, pool->by_sticky, pool->n_sticky, sizeof(struct pool_seat *),
				compare_stickies);
	return found ? *found : NULL;
}

static void seat_init(const struct pool *before, const struct pool_member *member,
		      struct pool_seat *seat)
{
	const struct pool_seat *known = seat_by_id(before, member->id);

	MUST(member->stats);
	*seat = (struct pool_seat){ .member = *member, .place = SIZE_MAX };
	if (!known)
		return;
	seat->load = known->load;
	seat->turn = known->turn;
	seat->place = known->place;
	seat->tier = known->tier;
}

static int seats_make(struct pool *pool, const struct pool *before,
		      const struct pool_member *members, size_t n_members)
{
	pool->seats = calloc(n_members + 1, sizeof(*pool->seats));
	pool->by_id = calloc(n_members + 1, sizeof(struct pool_seat *));
	pool->by_sticky = calloc(n_members + 1, sizeof(struct pool_seat *));
	pool->trials = calloc(n_members + 1, sizeof(struct pool_seat *));
	if (!pool->seats || !pool->by_id || !pool->by_sticky || !pool->trials)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n_members; i++) {
		struct pool_seat *seat = &pool->seats[i];
		seat_init(before, &members[i], seat);
		pool->by_id[pool->n_seats++] = seat;
		if (members[i].sticky)
			pool->by_sticky[pool->n_sticky++] = seat;
		if (members[i].on_trial)
			pool->trials[pool->n_trials++] = seat;
	}
	qsort(pool->by_id, pool->n_seats, sizeof(struct pool_seat *), compare_ids);
	qsort(pool->by_sticky, pool->n_sticky, sizeof(struct pool_seat *), compare_stickies);
	return 0;
}

int pool_set(struct pool *pool, const struct pool_member *members, size_t n_members)
{
	struct pool next = *pool;

	MUST(pool->kind == POOL_KIND);
	seats_none(&next);
	for (size_t i = 0; i < N_TIERS; i++)
		next.tiers[i] = (struct pool_tier){ .turn = pool->tiers[i].turn };
	int r = seats_make(&next, pool, members, n_members);
	if (r == 0)
		r = tiers_make(&next, pool);
	if (r < 0) {
		seats_free(&next);
		return err_pass(r);
	}
	next.seating++;
	seats_free(pool);
	*pool = next;
	return 0;
}

void pool_clear(struct pool *pool)
{
	seats_free(pool);
	pool->seating++;
}

/* ---- eligibility ---- */

void pool_tried_add(struct pool_tried *tried, uint64_t id)
{
	if (tried->n < POOL_MAX_TRIED)
		tried->ids[tried->n++] = id;
}

bool seat_is_tried(const struct pool_choice *choice, const struct pool_seat *seat)
{
	for (size_t i = 0; i < choice->tried->n; i++) {
		if (choice->tried->ids[i] == seat->member.id)
			return true;
	}
	return false;
}

bool seat_is_full(const struct pool_seat *seat)
{
	const struct pool_member *member = &seat->member;

	return member->max_busy && origin_stats_busy(member->stats) >= member->max_busy;
}

uint32_t seat_ramp_pct(const struct pool_choice *choice, const struct pool_seat *seat)
{
	int64_t slow_start_ms = choice->pool->setup.slow_start_ms;

	if (slow_start_ms == 0)
		return 100;
	int64_t up_at_ns =
		atomic_load_explicit(&seat->member.stats->up_at_ns, memory_order_relaxed);
	if (up_at_ns == 0 || up_at_ns == INT64_MAX) /* it is used although it is down */
		return 100;
	int64_t up_ms = mono_diff_ms(choice->now, (mono_t){ up_at_ns });
	if (up_ms >= slow_start_ms)
		return 100;
	return (uint32_t)MAX(RAMP_MIN_PCT, up_ms * 100 / slow_start_ms);
}

static enum pool_outcome why_none(const struct pool_choice *choice, bool of_backups)
{
	const struct pool *pool = choice->pool;
	enum pool_outcome why = POOL_ALL_DOWN;

	for (size_t i = 0; i < pool->n_seats; i++) {
		const struct pool_seat *seat = &pool->seats[i];
		if (!seat->member.up || seat->tier == N_TIERS ||
		    (seat->tier == TIER_BACKUP && !of_backups))
			continue;
		if (!seat_is_tried(choice, seat))
			return POOL_ALL_BUSY;
		why = POOL_ALL_TRIED;
	}
	return why;
}

/* ---- picking ---- */

static struct pool_seat *propose(const struct pool_choice *choice)
{
	switch (choice->pool->setup.policy) {
	case POOL_ROUND_ROBIN:
		return pick_round_robin(choice);
	case POOL_LEAST_CONNECTIONS:
		return pick_least_connections(choice);
	case POOL_RANDOM_TWO:
		return pick_random_two(choice);
	case POOL_CLIENT_HASH:
	case POOL_HASH:
		return pick_hash(choice);
	case POOL_FIRST_AVAILABLE:
		return pick_first_available(choice);
	}
	UNREACHABLE();
}

static void taken(const struct pool_choice *choice, struct pool_seat *seat)
{
	switch (choice->pool->setup.policy) {
	case POOL_ROUND_ROBIN:
		pick_round_robin_taken(choice, seat);
		return;
	case POOL_LEAST_CONNECTIONS:
		pick_least_connections_taken(choice, seat);
		return;
	case POOL_RANDOM_TWO:
	case POOL_CLIENT_HASH:
	case POOL_HASH:
	case POOL_FIRST_AVAILABLE:
		return;
	}
	UNREACHABLE();
}

static bool seat_enter(const struct pool_seat *seat)
{
	return origin_stats_enter(seat->member.stats, seat->member.max_busy);
}

/* Repeats the pick if another worker fills the origin between the check and the increment. */
static struct pool_seat *seat_take(const struct pool_choice *choice)
{
	struct pool_seat *seat = NULL;
	bool entered = false;

	for (unsigned i = 0; i < MAX_RACES && !entered; i++) {
		seat = propose(choice);
		if (!seat)
			break;
		entered = seat_enter(seat);
	}
	while (!entered && (seat = tier_any(choice)))
		entered = seat_enter(seat);
	if (!entered)
		return NULL;
	taken(choice, seat);
	return seat;
}

static struct pool_seat *tier_take(struct pool_choice *choice, size_t i)
{
	choice->tier = &choice->pool->tiers[i];
	return choice->tier->n_up ? seat_take(choice) : NULL;
}

static bool begins_near(const struct pool_choice *choice)
{
	struct pool *pool = choice->pool;

	if (pool->near_pct == 0 || pool->near_pct == 100)
		return pool->near_pct > 0;
	uint64_t key = choice->request->key_hash;
	return (key ? key % 100 : rng_below(&pool->rng, 100)) < pool->near_pct;
}

static enum pool_outcome take_any(struct pool_choice *choice, struct pool_seat **ret_seat)
{
	bool near = begins_near(choice);
	struct pool_seat *seat = tier_take(choice, near ? TIER_NEAR : TIER_FAR);

	if (!seat)
		seat = tier_take(choice, near ? TIER_FAR : TIER_NEAR);
	if (!seat && why_none(choice, false) == POOL_ALL_BUSY)
		return POOL_ALL_BUSY;
	if (!seat)
		seat = tier_take(choice, TIER_BACKUP);
	if (!seat)
		return why_none(choice, true);
	*ret_seat = seat;
	return POOL_PICKED;
}

/* Makes this the trial request of a half-open origin, unless it is a retry. */
static struct pool_seat *trial_take(const struct pool_choice *choice)
{
	const struct pool *pool = choice->pool;

	for (size_t i = 0; i < pool->n_trials && choice->tried->n == 0; i++) {
		struct pool_seat *seat = pool->trials[i];
		if (!origin_trial_take(&seat->member.stats->record))
			continue;
		if (seat_enter(seat))
			return seat;
		origin_trial_give_back(&seat->member.stats->record);
	}
	return NULL;
}

/* A sticky or pinned request waits for its origin if that is full. */
static enum pool_outcome take(struct pool_choice *choice, struct pool_seat **ret_seat)
{
	const struct pool_request *request = choice->request;
	struct pool_seat *stuck = request->pinned ? seat_by_id(choice->pool, request->pinned)
						  : seat_by_sticky(choice->pool, request->sticky);

	if (!stuck || !stuck->member.up || seat_is_tried(choice, stuck)) {
		*ret_seat = trial_take(choice);
		return *ret_seat ? POOL_PICKED : take_any(choice, ret_seat);
	}
	if (!seat_enter(stuck))
		return POOL_ALL_BUSY;
	*ret_seat = stuck;
	return POOL_PICKED;
}

int pool_pick(struct pool *pool, const struct pool_request *request, const struct pool_tried *tried,
	      mono_t now, struct pool_pick *ret_pick)
{
	struct pool_choice choice = { pool, NULL, request, tried, now };
	struct pool_seat *seat = NULL;

	MUST(pool->kind == POOL_KIND);
	enum pool_outcome outcome = take(&choice, &seat);
	if (outcome != POOL_PICKED)
		return (int)outcome;
	MUST(seat);
	const struct pool_member *member = &seat->member;
	origin_stats_enter(pool->all, 0);
	*ret_pick = (struct pool_pick){
		.pool = pool,
		.origin = member->origin,
		.stats = member->stats,
		.id = member->id,
		.sticky = member->sticky == request->sticky ? 0 : member->sticky,
		.seat = seat,
		.seating = pool->seating,
		.is_trial = member->on_trial,
	};
	return POOL_PICKED;
}

/* ---- results ---- */

static void record(struct pool_pick *pick, enum origin_fault fault)
{
	struct origin_record *record = &pick->stats->record;

	if (!pick->pool->setup.records)
		return;
	origin_record_result(record, fault);
	if (pick->is_trial)
		origin_trial_end(record, fault);
	pick->is_trial = false;
}

void pool_heard(struct pool_pick *pick, unsigned status, int64_t latency_us, mono_t now)
{
	uint32_t latency = (uint32_t)MIN(latency_us, INT32_MAX);

	MUST(pick->pool && !pick->heard && latency_us >= 0);
	pick->heard = true;
	/* Fast errors must not lower the latency, or a failing origin would attract all requests.
	 */
	if (status < 500 || latency > origin_stats_latency_us(pick->stats, now))
		origin_stats_latency(pick->stats, latency, now);
	origin_stats_result(pick->stats, status >= 500);
	if (status < 500 && pick->pool->setup.records)
		origin_record_latency(&pick->stats->record, latency);
	record(pick, origin_fault_of(status));
}

static void result_note(struct pool_pick *pick, enum pool_result result)
{
	switch (result) {
	case POOL_OK:
	case POOL_STATUS:
		if (pick->heard)
			return;
		origin_stats_result(pick->stats, result == POOL_STATUS);
		record(pick, result == POOL_STATUS ? ORIGIN_ERROR : ORIGIN_FINE);
		return;
	case POOL_UNREACHABLE:
	case POOL_BROKEN:
		origin_stats_result(pick->stats, true);
		record(pick, ORIGIN_UNANSWERED);
		return;
	case POOL_LEFT:
		if (pick->is_trial)
			origin_trial_give_back(&pick->stats->record);
		return;
	}
	UNREACHABLE();
}

void pool_done(struct pool_pick *pick, enum pool_result result)
{
	struct pool *pool = pick->pool;

	if (!pool)
		return;
	MUST(pool->kind == POOL_KIND);
	result_note(pick, result);
	pick->pool = NULL;
	origin_stats_exit(pick->stats);
	origin_stats_exit(pool->all);
	if (pool->setup.policy == POOL_LEAST_CONNECTIONS && pick->seating == pool->seating)
		pick_least_connections_done(pool, pick->seat);
}
