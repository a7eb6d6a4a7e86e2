/* SPDX-License-Identifier: Apache-2.0
 *
 * fill: the start and end of a cache fill. fill_head.c and fill_body.c update the in-flight fetch,
 * which wakes the waiters.
 *
 * A deferred task frees the fill. Leaving the fetch from one of its callbacks would close a
 * connection that could be kept alive.
 */
#include "edge/exchange/cache/fill.h"

#include "core/base/error.h"
#include "edge/cache/packed_headers.h"
#include "edge/cache/revalidate.h"
#include "edge/exchange/cache/fill_priv.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/exchange/cache/slices.h"

static void fill_free(struct fill *fill)
{
	LIST_REMOVE(fill, link);
	loop_undefer(fill->ctx->loop, &fill->task);
	if (fill->leader)
		lookup_fill_ended(fill->leader);
	if (fill->wakeup)
		wakeup_release(fill->wakeup,
			       fill->inflight &&
				       inflight_unpause(fill->inflight, &fill->wakeup->waiter));
	fetch_leave(fill->fetch);
	cache_writer_fini(&fill->writer);
	inflight_unref(fill->inflight);
	cache_object_unref(fill->stored);
	worker_config_unref(fill->config);
	arena_fini(&fill->arena);
	OBJ_FREE(fill);
}

/* The fill has ended, or this worker's waiters have started to read. */
static void on_fill_task(void *arg)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->inflight)
		fetch_want_body(fill->fetch);
	else
		fill_free(fill);
}

void fill_release(struct fill *fill)
{
	if (fill->wakeup)
		wakeup_release(fill->wakeup,
			       inflight_unpause(fill->inflight, &fill->wakeup->waiter));
	fill->wakeup = NULL;
	inflight_unref(TAKE(fill->inflight));
	loop_defer_soon(fill->ctx->loop, &fill->task);
}

void fill_stop_all(struct worker_context *ctx)
{
	struct fill *fill;

	while ((fill = LIST_FIRST(&ctx->fills))) {
		if (fill->inflight && fill->filling) {
			cache_writer_abort(&fill->writer);
			inflight_finish(fill->inflight, false, 0);
		} else if (fill->inflight) {
			inflight_fail(fill->inflight, REASON_SHUTDOWN);
		}
		fill_free(fill);
	}
}

void fill_detach(struct fill *fill)
{
	if (fill)
		fill->leader = NULL;
}

/* ---- fetch events ---- */

static void on_fill_interim(void *arg, const struct http_head *head)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->leader && !fill->leader->head_sent)
		exchange_send_interim(fill->leader, head);
}

static void on_fill_failed(void *arg, enum close_reason reason)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->filling)
		fill_body_fail(fill);
	else if (fill->inflight)
		fill_on_failure(fill, reason);
}

static void on_fill_pipe(void *arg, struct splice_pipe *pipe)
{
	(void)arg;
	(void)pipe;
	UNREACHABLE(); /* a fill uses no pipes */
}

static void on_fill_ready(void *arg)
{
	(void)arg;
	UNREACHABLE(); /* the request has no body */
}

static const struct fetch_events fill_events = {
	.on_interim = on_fill_interim,
	.on_head = fill_on_head,
	.on_body = fill_on_body,
	.on_pipe = on_fill_pipe,
	.on_trailers = fill_on_trailers,
	.on_ready = on_fill_ready,
	.on_failed = on_fill_failed,
};

/* ---- creation ---- */

static int fill_add_conditions(struct fill *fill)
{
	struct http_head stored;
	int r = http_head_init(&stored, &fill->arena);

	if (r == 0)
		r = packed_read(cache_object_head(fill->stored), &stored);
	stored.status = fill->stored->status;
	if (r == 0)
		r = revalidate_add_conditions(&stored, &fill->request);
	/* The stored body may be another user's. Only an ETag shows that it is this user's too. */
	if (!cache_object_is_shareable(fill->stored))
		http_head_remove(&fill->request, HTTP_NAME_IF_MODIFIED_SINCE);
	return err_pass(r);
}

static int fill_copy_request(struct fill *fill, const struct fill_setup *setup)
{
	int r = http_head_copy(setup->request, &fill->arena, &fill->request);

	if (r == 0)
		r = http_head_copy(setup->cache_req, &fill->arena, &fill->cache_req);
	fill->key = *setup->key;
	fill->key.text = arena_copy(&fill->arena, setup->key->text);
	if (r == 0 && !fill->key.text.at)
		r = err_new(-ENOBUFS);
	if (r == 0 && setup->slice)
		r = fill_slice_request(setup->slice, &fill->arena, &fill->request, &fill->slice);
	if (r == 0 && fill->stored && fill->stored->has_validator)
		r = fill_add_conditions(fill);
	return err_pass(r);
}

int fill_begin(const struct fill_setup *setup, struct fill **ret_fill)
{
	struct fill *fill = OBJ_NEW(struct fill, FILL_KIND);

	if (!fill) {
		inflight_fail(setup->inflight, REASON_MEMORY);
		inflight_unref(setup->inflight);
		return err_new(-ENOMEM);
	}
	fill->ctx = setup->ctx;
	fill->config = worker_config_ref(setup->config);
	fill->rules = setup->rules;
	fill->inflight = setup->inflight;
	fill->stored = setup->stored ? cache_object_ref(setup->stored) : NULL;
	fill->requested_s = fill_now_s(fill);
	fill->task = (struct loop_task){ .fn = on_fill_task, .arg = fill };
	if (setup->from)
		fill->from = *setup->from;
	if (setup->to)
		fill->to = *setup->to;
	arena_init(&fill->arena, HTTP_ARENA_BYTES);
	LIST_INSERT_HEAD(&setup->ctx->fills, fill, link);
	int r = fill_copy_request(fill, setup);
	const struct fetch_setup fetch = {
		.ctx = setup->ctx,
		.config = setup->config,
		.pool = setup->pool,
		.pool_req = setup->pool_req,
		.timeouts = setup->timeouts,
		.request = &fill->request,
		.events = &fill_events,
		.subscriber = fill,
		.from = setup->from ? &fill->from : NULL,
		.to = setup->to ? &fill->to : NULL,
	};
	if (r == 0)
		r = fetch_begin(&fetch, &fill->fetch);
	if (r < 0) {
		inflight_fail(fill->inflight, REASON_MEMORY);
		fill_free(fill);
		return err_pass(r);
	}
	fill->leader = setup->leader;
	*ret_fill = fill;
	return 0;
}
