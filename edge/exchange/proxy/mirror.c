/* SPDX-License-Identifier: Apache-2.0
 *
 * mirror: the head is copied at once, and the body as it passes. The response is read, up to a
 * limit, so that the connection can be kept alive. A deferred task sends and ends the copy, never a
 * callback of the exchange or of the fetch.
 */
#include "edge/exchange/proxy/mirror.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/rewrite_stage.h"
#include "edge/exchange/route/sticky_hash_key.h"
#include "edge/http/edge_metrics_list.h"

#define MIRROR_KIND OBJ_KIND('m', 'i', 'r', 'r')

enum { MAX_RESPONSE_BYTES = 1 << 20, TOTAL_MS = 60 * 1000 };

enum mirror_state {
	MIRROR_COPYING, /* the request is still arriving */
	MIRROR_READY,   /* it is ready to be sent */
	MIRROR_SENT,
	MIRROR_ENDED,
};

struct mirror {
	uint32_t kind;
	enum mirror_state state;
	LIST_ENTRY(mirror) link; /* ctx->mirrors */
	struct worker_context *ctx;
	struct worker_config *config; /* a reference */
	struct exchange *exchange;    /* NULL: detached */
	struct exchange_cleanup cleanup;
	uint32_t pool;
	struct pool_request pool_req;
	struct http_head request;
	struct addr from, to;
	struct body_buffer body;
	struct fetch *fetch; /* a reference; NULL: not begun */
	uint64_t response_bytes;
	struct loop_task task;
	struct loop_timer timeout;
	struct arena arena;
};

static void mirror_detach(struct mirror *mirror)
{
	struct exchange *x = TAKE(mirror->exchange);

	if (!x)
		return;
	x->mirror = NULL;
	exchange_remove_cleanup(x, &mirror->cleanup);
}

static void mirror_free(struct mirror *mirror)
{
	LIST_REMOVE(mirror, link);
	mirror->ctx->n_mirrors--;
	mirror_detach(mirror);
	loop_undefer(mirror->ctx->loop, &mirror->task);
	loop_timer_stop(&mirror->timeout);
	fetch_leave(mirror->fetch);
	body_buffer_fini(&mirror->body);
	worker_config_unref(mirror->config);
	arena_fini(&mirror->arena);
	OBJ_FREE(mirror);
}

static void mirror_count(const struct mirror *mirror, enum edge_metric metric)
{
	metric_add(mirror->ctx->metrics, metric, 1);
}

static void mirror_end_soon(struct mirror *mirror)
{
	mirror->state = MIRROR_ENDED;
	loop_defer_soon(mirror->ctx->loop, &mirror->task);
}

/* ---- fetch events ---- */

static void on_mirror_head(void *arg, struct http_head *head, bool end)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	(void)head;
	if (end)
		mirror_end_soon(mirror);
	else
		fetch_want_body(mirror->fetch);
}

static void on_mirror_body(void *arg, struct chain *body, bool end)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	mirror->response_bytes += body->bytes;
	chain_clear(body);
	if (end || mirror->response_bytes > MAX_RESPONSE_BYTES)
		mirror_end_soon(mirror);
}

static void on_mirror_ready(void *arg)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);
	bool last = false;

	while (!last) {
		struct chain *body = body_buffer_next(&mirror->body, &last);
		if (fetch_send_body(mirror->fetch, body, last) < 0) {
			mirror_count(mirror, EDGE_METRIC_MIRRORS_FAILED);
			mirror_end_soon(mirror);
			return;
		}
		if (!chain_empty(body))
			return; /* until the fetch takes more */
	}
}

static void on_mirror_failed(void *arg, enum close_reason reason)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	(void)reason;
	if (mirror->state == MIRROR_ENDED)
		return;
	mirror_count(mirror, EDGE_METRIC_MIRRORS_FAILED);
	mirror_end_soon(mirror);
}

static const struct fetch_events mirror_events = {
	.on_head = on_mirror_head,
	.on_body = on_mirror_body,
	.on_ready = on_mirror_ready,
	.on_failed = on_mirror_failed,
};

/* ---- its task and timer ---- */

static void mirror_send(struct mirror *mirror)
{
	const struct fetch_setup setup = {
		.ctx = mirror->ctx,
		.config = mirror->config,
		.pool = mirror->pool,
		.pool_req = mirror->pool_req,
		.request = &mirror->request,
		.events = &mirror_events,
		.subscriber = mirror,
		.from = &mirror->from,
		.to = &mirror->to,
	};

	mirror->state = MIRROR_SENT;
	mirror_count(mirror, EDGE_METRIC_MIRRORS);
	if (mirror->request.body != HTTP_BODY_NONE) {
		mirror->request.body = mirror->body.n_bytes ? HTTP_BODY_LENGTH : HTTP_BODY_NONE;
		mirror->request.body_length = mirror->body.n_bytes;
		mirror->request.has_length = true;
	}
	if (fetch_begin(&setup, &mirror->fetch) < 0)
		mirror_free(mirror);
}

static void on_mirror_task(void *arg)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	if (mirror->state == MIRROR_READY)
		mirror_send(mirror);
	else
		mirror_free(mirror);
}

static void on_mirror_timeout(void *arg)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	mirror_count(mirror,
		     mirror->fetch ? EDGE_METRIC_MIRRORS_FAILED : EDGE_METRIC_MIRRORS_DROPPED);
	mirror_free(mirror);
}

/* ---- copying ---- */

static void mirror_drop(struct mirror *mirror)
{
	mirror_count(mirror, EDGE_METRIC_MIRRORS_DROPPED);
	mirror_free(mirror);
}

/* The exchange ends before the request is complete. */
static void mirror_release(void *arg)
{
	struct mirror *mirror = OBJ_CAST(struct mirror, arg, MIRROR_KIND);

	mirror->exchange = NULL; /* the entry is already off the list */
	mirror_drop(mirror);
}

static void mirror_schedule(struct mirror *mirror)
{
	mirror_detach(mirror);
	mirror->state = MIRROR_READY;
	loop_defer_soon(mirror->ctx->loop, &mirror->task);
}

/* Returns the body without the `n_seen` bytes that were already copied. */
static struct chain mirror_new_bytes(const struct chain *body, uint64_t n_seen)
{
	struct iovec iov[CHAIN_SLICES];
	struct chain uncopied = { .n = 0 };
	int n = chain_iov(body, iov, CHAIN_SLICES);

	for (int i = 0; i < n; i++) {
		struct span bytes = span_of(iov[i].iov_base, iov[i].iov_len);
		struct span rest = span_from(bytes, MIN(n_seen, bytes.len));
		n_seen -= bytes.len - rest.len;
		if (rest.len) /* no owner: the bytes are copied before they are released */
			chain_push(&uncopied, (struct slice){ rest.at, (uint32_t)rest.len, NULL });
	}
	return uncopied;
}

void mirror_body(struct exchange *x, const struct chain *body, uint64_t at, bool end)
{
	struct mirror *mirror = x->mirror;

	MUST(mirror->kind == MIRROR_KIND && at <= mirror->body.n_bytes);
	struct chain uncopied = mirror_new_bytes(body, mirror->body.n_bytes - at);
	bool copied = !slab_is_tight(mirror->ctx->slab) &&
		      body_buffer_append(&mirror->body, &uncopied) == BODY_BUFFER_OK;
	chain_clear(&uncopied);
	if (!copied)
		mirror_drop(mirror);
	else if (end)
		mirror_schedule(mirror);
}

static int mirror_copy_head(struct exchange *x, struct mirror *mirror)
{
	struct http_head upstream;
	int r = rewrite_for_origin(x, &upstream);

	return r < 0 ? err_pass(r)
		     : err_pass(http_head_copy(&upstream, &mirror->arena, &mirror->request));
}

/* Copies the part of the body that was buffered for a guard. Returns false if it does not fit. */
static bool mirror_copy_buffered(const struct exchange *x, struct mirror *mirror)
{
	return !x->buffer || (!slab_is_tight(mirror->ctx->slab) &&
			      body_buffer_copy(&mirror->body, x->buffer) == BODY_BUFFER_OK);
}

void mirror_begin(struct exchange *x)
{
	const struct mirror_conf *conf = &x->route->conf->mirror;
	struct worker_context *ctx = x->ctx;

	if (!conf->set || x->request->upgrade.len || rng_unit(&ctx->rng) * 100 >= conf->percent)
		return;
	struct mirror *mirror =
		ctx->n_mirrors < MIRROR_MAX_OPEN ? OBJ_NEW(struct mirror, MIRROR_KIND) : NULL;
	if (!mirror) {
		metric_add(ctx->metrics, EDGE_METRIC_MIRRORS_DROPPED, 1);
		return;
	}
	mirror->ctx = ctx;
	mirror->config = worker_config_ref(x->config);
	mirror->pool = x->route->mirror_pool;
	mirror->pool_req = sticky_pool_request(x, mirror->pool);
	mirror->from = *x->client.addr;
	mirror->to = *conn_info_local_addr(x->conn);
	mirror->task = (struct loop_task){ .fn = on_mirror_task, .arg = mirror };
	body_buffer_init(&mirror->body, ctx->slab, conf->max_body_bytes);
	arena_init(&mirror->arena, HTTP_ARENA_BYTES);
	loop_timer_init(&mirror->timeout, ctx->loop, on_mirror_timeout, mirror);
	loop_timer_set(&mirror->timeout, mono_add_ms(loop_now(ctx->loop), TOTAL_MS));
	LIST_INSERT_HEAD(&ctx->mirrors, mirror, link);
	ctx->n_mirrors++;
	mirror->exchange = x;
	mirror->cleanup = (struct exchange_cleanup){ .release = mirror_release, .arg = mirror };
	exchange_add_cleanup(x, &mirror->cleanup);
	x->mirror = mirror;
	if (mirror_copy_head(x, mirror) < 0 || !mirror_copy_buffered(x, mirror))
		mirror_drop(mirror);
	else if (x->request->body == HTTP_BODY_NONE || x->is_buffered)
		mirror_schedule(mirror);
}

void mirror_stop_all(struct worker_context *ctx)
{
	while (!LIST_EMPTY(&ctx->mirrors))
		mirror_free(LIST_FIRST(&ctx->mirrors));
}
