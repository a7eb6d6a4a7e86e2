/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_bandwidth: so many bytes of responses' bodies in a time. With a key all responses that have
 * it share them and take turns; without one each response is by itself.
 */
#include "core/base/obj.h"
#include "edge/guard/limit.h"

enum { PIECES_PER_S = 8, MIN_PIECE_BYTES = 1024, MAX_PIECE_BYTES = 1 << 20 };

struct flow {
	struct guard_pace pace;
	const struct limit *limit; /* outlives the exchange */
	struct span key;           /* in the arena */
	uint64_t free_bytes;       /* bytes that may still be sent unthrottled */
	int64_t full_at_ns;        /* used without a key */
	bool slowed;
};

static uint64_t bytes_per_s(const struct limit *limit)
{
	uint64_t whole = limit->conf->bandwidth_bytes;

	return limit->table ? limit_table_part(limit->table, whole) : whole;
}

static int64_t flow_count(struct flow *flow, size_t bytes, mono_t now)
{
	const struct limit *limit = flow->limit;
	struct limit_place place;

	if (!limit->table)
		return limit_rate_send(bytes_per_s(limit), bytes, now, &flow->full_at_ns);
	(void)limit_enter(limit, flow->key, now.ns, true, &place);
	int64_t wait_ns = limit_rate_send(bytes_per_s(limit), bytes, now, place.number);
	limit_table_leave(&place);
	return wait_ns;
}

static int64_t flow_ask(struct guard_pace *pace, size_t bytes, mono_t now)
{
	struct flow *flow = CONTAINER_OF(pace, struct flow, pace);
	const struct limit *limit = flow->limit;
	uint64_t n_free = MIN(bytes, flow->free_bytes);

	flow->free_bytes -= n_free;
	if (n_free == bytes)
		return 0;
	int64_t wait_ns = flow_count(flow, bytes - n_free, now);
	if (wait_ns > 0 && !flow->slowed) {
		flow->slowed = true;
		metric_add_shared(limit->metrics, LIMIT_METRIC_DELAYED, 1);
	}
	return limit->conf->dry_run ? 0 : wait_ns;
}

static enum guard_outcome bandwidth_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);
	struct flow *flow = ARENA_NEW(visit->arena, struct flow);

	if (!flow || (limit->key && !limit_key(limit, visit, &flow->key)))
		return limit_give_up(limit, visit);
	if (limit->key && flow->key.len == 0)
		return GUARD_PASSED;
	flow->limit = limit;
	flow->free_bytes = limit->conf->after_bytes;
	uint64_t piece_bytes = MAX(bytes_per_s(limit) / PIECES_PER_S, (uint64_t)MIN_PIECE_BYTES);
	flow->pace = (struct guard_pace){ .piece_bytes = MIN(piece_bytes, MAX_PIECE_BYTES),
					  .ask = flow_ask };
	guard_slow(visit, &flow->pace);
	return GUARD_PASSED;
}

const struct guard_kind limit_bandwidth_kind = {
	.word = "bandwidth", .admit = bandwidth_admit, .free = limit_free, .share = limit_share
};
