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

static void fill_free(struct fill *fill)
{
	LIST_REMOVE(fill, link);
	loop_undefer(fill->env->loop, &fill->task);
	if (fill->leader)
		lookup_fill_ended(fill->leader);
	if (fill->wake)
		wake_drop(fill->wake,
			  fill->flight && cache_flight_unpause(fill->flight, &fill->wake->waiter));
	fetch_leave(fill->fetch);
	cache_writer_fini(&fill->writer);
	cache_flight_unref(fill->flight);
	cache_object_unref(fill->stored);
	exchange_world_unref(fill->world);
	arena_fini(&fill->arena);
	OBJ_FREE(fill);
}

/* The fill has ended, or this worker's waiters have started to read. */
static void on_task(void *arg)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->flight)
		fetch_want_body(fill->fetch);
	else
		fill_free(fill);
}

void fill_drop_flight(struct fill *fill)
{
	if (fill->wake)
		wake_drop(fill->wake, cache_flight_unpause(fill->flight, &fill->wake->waiter));
	fill->wake = NULL;
	cache_flight_unref(TAKE(fill->flight));
	loop_defer_soon(fill->env->loop, &fill->task);
}

void fill_stop_all(struct exchange_env *env)
{
	struct fill *fill;

	while ((fill = LIST_FIRST(&env->fills))) {
		if (fill->flight && fill->filling) {
			cache_writer_break(&fill->writer);
			cache_flight_land(fill->flight, false, 0);
		} else if (fill->flight) {
			cache_flight_fail(fill->flight, REASON_SHUTDOWN);
		}
		fill_free(fill);
	}
}

void fill_leave(struct fill *fill)
{
	if (fill)
		fill->leader = NULL;
}

/* ---- fetch events ---- */

static void on_interim(void *arg, const struct http_head *head)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->leader && !fill->leader->begun)
		exchange_send_interim(fill->leader, head);
}

static void on_failed(void *arg, enum close_reason reason)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->filling)
		fill_body_fail(fill);
	else if (fill->flight)
		fill_failed(fill, reason);
}

static void on_pipe(void *arg, struct splice_pipe *pipe)
{
	(void)arg;
	(void)pipe;
	UNREACHABLE(); /* a fill uses no pipes */
}

static void on_ready(void *arg)
{
	(void)arg;
	UNREACHABLE(); /* the request has no body */
}

static const struct fetch_events fill_events = {
	.on_interim = on_interim,
	.on_head = fill_on_head,
	.on_body = fill_on_body,
	.on_pipe = on_pipe,
	.on_trailers = fill_on_trailers,
	.on_ready = on_ready,
	.on_failed = on_failed,
};

/* ---- creation ---- */

static int condition_add(struct fill *fill)
{
	struct http_head stored;
	int r = http_head_init(&stored, &fill->arena);

	if (r == 0)
		r = packed_read(cache_object_head(fill->stored), &stored);
	stored.status = fill->stored->status;
	if (r == 0)
		r = freshen_ask(&stored, &fill->request);
	/* The stored body may be another user's. Only an ETag shows that it is this user's too. */
	if (!cache_object_is_shareable(fill->stored))
		http_head_remove(&fill->request, HTTP_NAME_IF_MODIFIED_SINCE);
	return err_pass(r);
}

/* Adds Range, and copies the slice to the arena. There is no If-Range, because the origin would
 * then send the whole of a changed representation. One slice of it is enough to show the change. */
static int fill_slice_ask(const struct fill_slice *slice, struct arena *arena,
			  struct http_head *request, struct fill_slice *ret_slice)
{
	uint64_t from = slice->index * slice->bytes;
	struct fill_slice copy = *slice;
	const char *range = arena_printf(arena, "bytes=%llu-%llu", (unsigned long long)from,
					 (unsigned long long)(from + slice->bytes - 1));

	copy.whole.text = arena_copy(arena, slice->whole.text);
	if (!range || !copy.whole.text.at)
		return err_new(-ENOBUFS);
	*ret_slice = copy;
	return err_pass(http_head_add(request, HTTP_NAME_RANGE, span_str(range)));
}

static int fill_make(struct fill *fill, const struct fill_setup *setup)
{
	int r = http_head_copy(setup->request, &fill->arena, &fill->request);

	if (r == 0)
		r = http_head_copy(setup->asked, &fill->arena, &fill->asked);
	fill->key = *setup->key;
	fill->key.text = arena_copy(&fill->arena, setup->key->text);
	if (r == 0 && !fill->key.text.at)
		r = err_new(-ENOBUFS);
	if (r == 0 && setup->slice)
		r = fill_slice_ask(setup->slice, &fill->arena, &fill->request, &fill->slice);
	if (r == 0 && fill->stored && fill->stored->validates)
		r = condition_add(fill);
	return err_pass(r);
}

int fill_begin(const struct fill_setup *setup, struct fill **ret_fill)
{
	struct fill *fill = OBJ_NEW(struct fill, FILL_KIND);

	if (!fill) {
		cache_flight_fail(setup->flight, REASON_MEMORY);
		cache_flight_unref(setup->flight);
		return err_new(-ENOMEM);
	}
	fill->env = setup->env;
	fill->world = exchange_world_ref(setup->world);
	fill->rules = setup->rules;
	fill->flight = setup->flight;
	fill->stored = setup->stored ? cache_object_ref(setup->stored) : NULL;
	fill->asked_at_s = fill_now_s(fill);
	fill->task = (struct loop_task){ .fn = on_task, .arg = fill };
	if (setup->from)
		fill->from = *setup->from;
	if (setup->to)
		fill->to = *setup->to;
	arena_init(&fill->arena, HTTP_ARENA_BYTES);
	LIST_INSERT_HEAD(&setup->env->fills, fill, link);
	int r = fill_make(fill, setup);
	const struct fetch_setup fetch = {
		.env = setup->env,
		.world = setup->world,
		.pool = setup->pool,
		.choice = setup->choice,
		.request = &fill->request,
		.events = &fill_events,
		.subscriber = fill,
		.from = setup->from ? &fill->from : NULL,
		.to = setup->to ? &fill->to : NULL,
	};
	if (r == 0)
		r = fetch_begin(&fetch, &fill->fetch);
	if (r < 0) {
		cache_flight_fail(fill->flight, REASON_MEMORY);
		fill_free(fill);
		return err_pass(r);
	}
	fill->leader = setup->leader;
	*ret_fill = fill;
	return 0;
}
