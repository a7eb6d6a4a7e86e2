/* SPDX-License-Identifier: Apache-2.0
 *
 * bandwidth_limit: each chunk reserves its send time once, so responses share a limit fairly.
 */
#include "edge/exchange/output/bandwidth_limit.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct pace {
	struct body_filter filter;
	struct guard_pace *paces;
	struct loop_timer timer;
	size_t granted; /* bytes that may be sent, now or when the timer fires */
};

static void on_time(void *arg)
{
	exchange_pump(((struct pace *)arg)->filter.x);
}

/* Reserves the next bytes. Returns false if they have to wait for the timer. */
static bool grant(struct pace *pace, size_t bytes)
{
	mono_t now = loop_now(pace->filter.x->env->loop);
	int64_t wait_ns = 0;

	for (const struct guard_pace *next = pace->paces; next; next = next->next)
		bytes = MIN(bytes, next->piece_bytes);
	for (struct guard_pace *next = pace->paces; next; next = next->next) {
		int64_t ns = next->ask(next, bytes, now);
		wait_ns = MAX(wait_ns, ns);
	}
	pace->granted = bytes;
	if (wait_ns > 0)
		loop_timer_set(&pace->timer, (mono_t){ now.ns + wait_ns });
	return wait_ns == 0;
}

static int granted_send(struct pace *pace, struct chain *body, bool end)
{
	struct chain part = { .n = 0 };
	size_t before = body->bytes;

	chain_move(&part, body, pace->granted);
	int r = body_filter_pass(&pace->filter, &part, end && chain_empty(body));
	chain_put_back(body, &part);
	pace->granted -= before - body->bytes;
	return err_pass(r);
}

static int pace_send(struct body_filter *filter, struct chain *body, bool end)
{
	struct pace *pace = CONTAINER_OF(filter, struct pace, filter);
	int r = 0;

	while (r == 0 && pace->timer.at.ns == MONO_NEVER.ns) {
		if (!pace->granted && !chain_empty(body) && !grant(pace, body->bytes))
			break;
		r = granted_send(pace, body, end);
		if (pace->granted || chain_empty(body))
			break;
	}
	return err_pass(r);
}

static void pace_end(void *filter)
{
	loop_timer_stop(&CONTAINER_OF(filter, struct pace, filter)->timer);
}

int pace_begin(struct exchange *x, struct guard_pace *paces)
{
	x->pace = ARENA_NEW(x->arena, struct pace);
	if (!x->pace)
		return err_new(-ENOBUFS);
	x->pace->filter = (struct body_filter){ .body = pace_send, .release = pace_end };
	x->pace->paces = paces;
	loop_timer_init(&x->pace->timer, x->env->loop, on_time, x->pace);
	return 0;
}

int bandwidth_limit_on_head(struct exchange *x, const struct http_head *head)
{
	(void)head;
	if (x->pace)
		exchange_add_body_filter(x, &x->pace->filter);
	return 0;
}
