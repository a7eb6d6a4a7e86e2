/* SPDX-License-Identifier: Apache-2.0
 *
 * repeat: the repeat becomes x->fetch. The first attempt is held by a subscriber that reads none of
 * its body.
 */
#include "edge/exchange/proxy/repeat.h"

#include "core/base/obj.h"
#include "edge/exchange/proxy/relay.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/telemetry/error_steering_sample.h"

#define REPEAT_KIND OBJ_KIND('r', 'e', 'p', 't')

enum { DELIVERY_DIVISOR = 10 }; /* of the time left: the part for sending the first response */

struct repeat {
	uint32_t kind;
	struct exchange *x;
	struct relay_attempt held; /* its fetch is NULL unless the repeat is under way */
	struct loop_timer timer;   /* starts the repeat of a trial, or ends a repeat */
	struct exchange_cleanup cleanup;
};

/* The kind of a trial is being forwarded anyway, perhaps for its 4xx responses. */
static bool is_worth_a_repeat(const struct exchange *x, const struct http_head *head)
{
	enum outcome_result result = outcome_of_status(head->status);

	return result == OUTCOME_ERROR || (result == OUTCOME_REFUSED && rescue_out_is_trial(x));
}

static void release_held(void *arg)
{
	struct repeat *repeat = OBJ_CAST(struct repeat, arg, REPEAT_KIND);

	loop_timer_stop(&repeat->timer);
	fetch_leave(TAKE(repeat->held.fetch));
}

/* It can end the exchange. */
static void go_back_to_held(struct repeat *repeat, enum outcome_repeat result)
{
	struct exchange *x = repeat->x;
	const struct relay_attempt held = repeat->held;

	loop_timer_stop(&repeat->timer);
	repeat->held.fetch = NULL;
	fetch_leave(TAKE(x->fetch));
	rescue_out_give_up(x, result);
	rescue_out_resume_first(x);
	relay_resume(x, &held);
}

/* The latest end of a repeat after which the first response can be sent within `timeouts.total`. */
static mono_t latest_end(const struct exchange *x)
{
	const struct request_timeouts *own = x->route->conf->merged_timeouts;
	int64_t total_ms = own && own->total_set ? own->total_ms : x->config->total_timeout_ms;
	int64_t left_ms = total_ms - mono_diff_ms(loop_now(x->ctx->loop), x->began_at);

	return total_ms ? mono_add_ms(x->began_at, total_ms - left_ms / DELIVERY_DIVISOR)
			: MONO_NEVER;
}

/* A client that has an error waiting for it must not wait long for a better answer. */
static void limit_repeat(struct repeat *repeat)
{
	struct exchange *x = repeat->x;
	int64_t patience_ms = outcome_patience_ms(x);
	mono_t end = latest_end(x);

	if (patience_ms)
		end = mono_min(end, mono_add_ms(loop_now(x->ctx->loop), patience_ms));
	if (mono_before(end, MONO_NEVER))
		loop_timer_set(&repeat->timer, end);
}

/* ---- the first attempt ---- */

static void on_held_head(void *arg, struct http_head *head, bool end)
{
	struct repeat *repeat = OBJ_CAST(struct repeat, arg, REPEAT_KIND);

	repeat->held.head = head;
	repeat->held.end = end;
	if (is_worth_a_repeat(repeat->x, head))
		limit_repeat(repeat);
	else
		go_back_to_held(repeat, REPEAT_NONE);
}

static void on_held_body(void *arg, struct chain *body, bool end)
{
	(void)arg, (void)body, (void)end;
}

static void on_held_failed(void *arg, enum close_reason reason)
{
	struct repeat *repeat = OBJ_CAST(struct repeat, arg, REPEAT_KIND);

	repeat->held.failure = reason;
	if (!repeat->held.head)
		limit_repeat(repeat);
}

/* `head` is NULL if the attempt is only late. */
static void begin_repeat(struct repeat *repeat, struct http_head *head, bool end)
{
	static const struct fetch_events held_events = { .on_head = on_held_head,
							 .on_body = on_held_body,
							 .on_failed = on_held_failed };
	struct exchange *x = repeat->x;

	MUST(x->fetch && x->is_rescued_out && !repeat->held.fetch);
	repeat->held = (struct relay_attempt){ TAKE(x->fetch), head, end, REASON_DONE };
	fetch_hand_over(repeat->held.fetch, x->upstream, &held_events, repeat);
	loop_timer_stop(&repeat->timer);
	if (head)
		limit_repeat(repeat);
	(void)step_fetch(x);
}

static bool waits_for_own_origin(const struct exchange *x)
{
	return x->fetch && !x->head_sent && !x->is_local && !x->is_rescued_out;
}

/* The first attempt has ended without a response. */
static void fail_as_first_attempt(struct exchange *x)
{
	fetch_leave(TAKE(x->fetch));
	rescue_out_give_up(x, REPEAT_FAILED);
	if (!x->try_stale || !x->try_stale(x))
		exchange_fail(x, rescue_out_failure_reason(x, REASON_ORIGIN_FIRST_BYTE));
}

static void on_repeat_timer(void *arg)
{
	struct repeat *repeat = OBJ_CAST(struct repeat, arg, REPEAT_KIND);

	if (repeat->held.fetch)
		go_back_to_held(repeat, REPEAT_FAILED);
	else if (repeat->x->fetch && !repeat->x->is_local && rescue_out_awaits_repeat(repeat->x))
		fail_as_first_attempt(repeat->x);
	else if (waits_for_own_origin(repeat->x) && rescue_out_repeat(repeat->x, 0, false))
		begin_repeat(repeat, NULL, false);
}

/* NULL: the arena is full. */
static struct repeat *repeat_of(struct exchange *x)
{
	if (x->repeat)
		return x->repeat;
	struct repeat *repeat = x->repeat = ARENA_NEW(x->arena, struct repeat);

	if (!repeat)
		return NULL;
	*repeat = (struct repeat){ REPEAT_KIND, x,
				   .cleanup = { release_held, release_held, .arg = repeat } };
	loop_timer_init(&repeat->timer, x->ctx->loop, on_repeat_timer, repeat);
	exchange_add_cleanup(x, &repeat->cleanup);
	return repeat;
}

/* ---- events of the exchange ---- */

void repeat_watch_trial(struct exchange *x)
{
	int64_t slow_ms = outcome_slow_ms(x);

	if (slow_ms && repeat_of(x))
		loop_timer_set(&x->repeat->timer, mono_add_ms(loop_now(x->ctx->loop), slow_ms));
}

void repeat_watch(struct exchange *x)
{
	if (rescue_out_awaits_repeat(x) && repeat_of(x) && !x->repeat->held.fetch)
		limit_repeat(x->repeat);
}

void repeat_on_stall(struct exchange *x)
{
	if (waits_for_own_origin(x) && rescue_out_does_better(x) && repeat_of(x))
		on_repeat_timer(x->repeat);
}

void repeat_cancel(struct exchange *x)
{
	if (x->repeat)
		release_held(x->repeat);
	if (rescue_out_awaits_repeat(x))
		rescue_out_give_up(x, REPEAT_FAILED);
}

bool repeat_error(struct exchange *x, struct http_head *head, bool end, bool has_budget)
{
	if (!is_worth_a_repeat(x, head) || !repeat_of(x) ||
	    !rescue_out_repeat(x, head->status, has_budget))
		return false;
	begin_repeat(x->repeat, head, end);
	return true;
}

bool repeat_on_head(struct exchange *x, struct http_head *head, bool end)
{
	struct repeat *repeat = x->repeat;

	if (repeat && repeat->held.fetch) {
		if (outcome_of_status(head->status) == OUTCOME_ERROR) {
			go_back_to_held(repeat, REPEAT_FAILED);
			return true;
		}
		release_held(repeat);
		return false;
	}
	return repeat_error(x, head, end, false);
}

bool repeat_on_failure(struct exchange *x)
{
	if (!x->repeat || !x->repeat->held.fetch)
		return false;
	go_back_to_held(x->repeat, REPEAT_FAILED);
	return true;
}
