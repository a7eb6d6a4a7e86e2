/* SPDX-License-Identifier: Apache-2.0
 *
 * bandwidth_limit: each chunk reserves its send time once, so responses share a limit fairly.
 */
#include "edge/exchange/output/bandwidth_limit.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct bandwidth_filter {
	struct body_filter filter;
	struct guard_throttle *limits;
	struct loop_timer timer;
	size_t granted; /* bytes that may be sent, now or when the timer fires */
};

static void on_bandwidth_timer(void *arg)
{
	exchange_pump(((struct bandwidth_filter *)arg)->filter.x);
}

/* Reserves the next bytes. Returns false if they have to wait for the timer. */
static bool bandwidth_reserve(struct bandwidth_filter *filter, size_t bytes)
{
	mono_t now = loop_now(filter->filter.x->ctx->loop);
	int64_t wait_ns = 0;

	for (const struct guard_throttle *next = filter->limits; next; next = next->next)
		bytes = MIN(bytes, next->piece_bytes);
	for (struct guard_throttle *next = filter->limits; next; next = next->next) {
		int64_t ns = next->delay(next, bytes, now);
		wait_ns = MAX(wait_ns, ns);
	}
	filter->granted = bytes;
	if (wait_ns > 0)
		loop_timer_set(&filter->timer, (mono_t){ now.ns + wait_ns });
	return wait_ns == 0;
}

static int bandwidth_send_granted(struct bandwidth_filter *filter, struct chain *body, bool end)
{
	struct chain part = { .n = 0 };
	size_t before = body->bytes;

	chain_move(&part, body, filter->granted);
	int r = body_filter_pass(&filter->filter, &part, end && chain_empty(body));
	chain_put_back(body, &part);
	filter->granted -= before - body->bytes;
	return err_pass(r);
}

static int bandwidth_on_body(struct body_filter *filter, struct chain *body, bool end)
{
	struct bandwidth_filter *limiter = CONTAINER_OF(filter, struct bandwidth_filter, filter);
	int r = 0;

	while (r == 0 && limiter->timer.at.ns == MONO_NEVER.ns) {
		if (!limiter->granted && !chain_empty(body) &&
		    !bandwidth_reserve(limiter, body->bytes))
			break;
		r = bandwidth_send_granted(limiter, body, end);
		if (limiter->granted || chain_empty(body))
			break;
	}
	return err_pass(r);
}

static void bandwidth_release(void *filter)
{
	loop_timer_stop(&CONTAINER_OF(filter, struct bandwidth_filter, filter)->timer);
}

int bandwidth_limit_begin(struct exchange *x, struct guard_throttle *limits)
{
	x->bandwidth = ARENA_NEW(x->arena, struct bandwidth_filter);
	if (!x->bandwidth)
		return err_new(-ENOBUFS);
	x->bandwidth->filter =
		(struct body_filter){ .body = bandwidth_on_body, .release = bandwidth_release };
	x->bandwidth->limits = limits;
	loop_timer_init(&x->bandwidth->timer, x->ctx->loop, on_bandwidth_timer, x->bandwidth);
	return 0;
}

int bandwidth_limit_on_head(struct exchange *x, const struct http_head *head)
{
	(void)head;
	if (x->bandwidth)
		exchange_add_body_filter(x, &x->bandwidth->filter);
	return 0;
}
