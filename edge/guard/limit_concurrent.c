/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_concurrent: so many requests at a time, from when they come until their response has left,
 * however they end.
 */
#include "core/base/obj.h"
#include "edge/guard/limit.h"

struct stay {
	struct guard_stay stay;
	struct limit_table *table; /* of the rule, which outlives the exchange */
	struct span key;           /* in the arena */
};

static void stay_end(struct guard_stay *guard_stay)
{
	struct stay *stay = CONTAINER_OF(guard_stay, struct stay, stay);
	struct limit_place place;

	enum limit_find found = limit_table_enter(stay->table, stay->key, 0, false, &place);
	MUST(found == LIMIT_FOUND && *place.number > 0); /* a key in use is never evicted */
	--*place.number;
	limit_table_leave(&place);
}

static void left_announce(const struct limit *limit, struct guard_visit *visit, int64_t n)
{
	int64_t n_left = MAX((int64_t)limit->conf->concurrent - n, 0);

	limit_announce(limit, visit, arena_printf(visit->arena, "r=%lld", (long long)n_left));
}

static enum guard_outcome concurrent_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);
	const struct limit_conf *conf = limit->conf;
	int64_t most = (int64_t)limit_table_part(limit->table, conf->concurrent);
	struct stay *stay = ARENA_NEW(visit->arena, struct stay);
	struct limit_place place;

	if (!stay || !limit_key(limit, visit, &stay->key))
		return limit_give_up(limit, visit);
	if (stay->key.len == 0 || limit_enter(limit, stay->key, 0, false, &place) == LIMIT_FULL)
		return GUARD_PASSED;
	bool passes = *place.number < most;
	bool counts = passes || conf->dry_run;
	int64_t n = *place.number += counts;
	limit_table_leave(&place);

	if (counts) {
		stay->table = limit->table;
		stay->stay.end = stay_end;
		guard_stay(visit, &stay->stay);
	}
	bool says = passes ? conf->announce == LIMIT_ANNOUNCE_ALWAYS
			   : conf->announce != LIMIT_ANNOUNCE_NEVER;
	if (says && !conf->dry_run)
		left_announce(limit, visit, n);
	return passes ? GUARD_PASSED : limit_refuse(limit, visit, REASON_GUARD_CONCURRENT, 1);
}

const struct guard_kind limit_concurrent_kind = {
	.word = "concurrent", .admit = concurrent_admit, .free = limit_free, .share = limit_share
};
