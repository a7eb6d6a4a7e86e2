/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_drill: simulates an origin for the drill faults `origin-errors` and `origin-hang`. It is a
 * requester, so retries, passive health checks, rescue and steering treat it as a real origin.
 */
#include "core/base/error.h"
#include "edge/fetch/fetch_priv.h"

/* Lives in the fetch's arena, which any event may free. */
struct simulated_origin {
	struct requester requester;
	struct fetch_try *try;
	struct loop_timer timer;
	struct http_head response;
	enum { SIMULATED_HANGS, SIMULATED_RESPONDS, SIMULATED_DONE } state;
};

static struct simulated_origin *simulated_origin_of(struct requester *requester)
{
	return CONTAINER_OF(requester, struct simulated_origin, requester);
}

static void on_simulated_timer(void *arg)
{
	struct simulated_origin *origin = arg;

	switch (origin->state) {
	case SIMULATED_HANGS:
		fetch_response_events.on_failed(origin->try, REASON_ORIGIN_FIRST_BYTE, false);
		break;
	case SIMULATED_RESPONDS:
		origin->state = SIMULATED_DONE;
		loop_timer_set(&origin->timer, loop_now(origin->try->fetch->ctx->loop));
		fetch_response_events.on_head(origin->try, &origin->response, true);
		break;
	case SIMULATED_DONE:
		fetch_response_events.on_done(origin->try);
		break;
	}
}

static int simulated_send_head(struct requester *requester, const struct http_head *head, bool end)
{
	struct simulated_origin *origin = simulated_origin_of(requester);
	const struct fetch_try *try = origin->try;
	const int64_t delay_ms =
		origin->state == SIMULATED_HANGS ? fetch_try_limits(try).first_byte_timeout_ms : 0;

	(void)head;
	(void)end;
	loop_timer_set(&origin->timer, mono_add_ms(try->sent_at, delay_ms));
	return 0;
}

static int simulated_send_body(struct requester *requester, struct chain *body, bool end)
{
	(void)requester;
	(void)end;
	chain_clear(body);
	return 0;
}

static void simulated_set_trailers(struct requester *requester, const struct http_head *trailers)
{
	(void)requester;
	(void)trailers;
}

static void simulated_want_body(struct requester *requester)
{
	(void)requester; /* the response has no body */
}

static void simulated_cancel(struct requester *requester)
{
	loop_timer_stop(&simulated_origin_of(requester)->timer);
}

int fetch_drill_begin(struct fetch_try *try)
{
	static const struct requester_ops ops = { .send_head = simulated_send_head,
						  .send_body = simulated_send_body,
						  .set_trailers = simulated_set_trailers,
						  .want_body = simulated_want_body,
						  .cancel = simulated_cancel };
	struct arena *arena = &try->fetch->arena;
	struct simulated_origin *origin = ARENA_NEW(arena, struct simulated_origin);

	if (!origin || http_head_init(&origin->response, arena) < 0)
		return err_new(-ENOBUFS);
	origin->requester.ops = &ops;
	origin->try = try;
	origin->state = origin_stats_drill(try->pick.stats) == ORIGIN_DRILL_HANG
				? SIMULATED_HANGS
				: SIMULATED_RESPONDS;
	origin->response.status = 500;
	origin->response.reason = http_status_reason(500);
	origin->response.version_major = 1;
	origin->response.version_minor = 1;
	origin->response.has_length = true;
	loop_timer_init(&origin->timer, try->fetch->ctx->loop, on_simulated_timer, origin);
	try->requester = &origin->requester;
	return 0;
}
