/* SPDX-License-Identifier: Apache-2.0
 *
 * compress: one pump, which runs on new input, on space at the client, and on the flush timer.
 */
#include "edge/exchange/output/compress.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_pool.h"
#include "edge/http/edge_metrics.h"

enum {
	/* How long output waits for more input, and input for a free block. */
	HOLD_MS = 5,
	/* Input per response and loop iteration, so that other requests are served too. */
	TURN_BYTES = 128 << 10,
};

struct send_coded {
	struct body_filter filter;
	struct coder *coder;    /* owned; NULL: it has ended */
	enum coder_want want;   /* its current operation */
	struct chain out;       /* output that has not been sent */
	struct block *block;    /* a reference, or NULL; receives more output */
	struct loop_timer hold; /* flushes pending output, or retries */
	bool events;            /* an event stream: flush at once */
	bool held;              /* the encoder has input that the client cannot decode yet */
	bool flush_due;         /* that input is to be flushed */
	bool out_due;           /* send `out`, however small it is */
	bool waits;             /* the source must be pumped when there is space */
	bool taken;             /* the source is not pumped any more */
	bool ended;             /* the encoder has finished, and `out` is the rest */
};

/* ---- the head -------------------------------------------------------------------------------- */

/* "x" becomes W/"x": the content is equivalent, but the bytes differ (RFC 9110 8.8.1). */
static int etag_weaken(struct http_head *head)
{
	const struct http_field *etag = http_head_find(head, HTTP_NAME_ETAG);

	if (!etag || span_starts(etag->value, SPAN_LIT("W/")))
		return 0;
	const char *weak = arena_printf(head->arena, "W/%.*s", SPAN_FMT(etag->value));
	return weak ? err_pass(http_head_set(head, HTTP_NAME_ETAG, span_str(weak)))
		    : err_new(-ENOBUFS);
}

/* A weak ETag suggests that the client has the compressed form. */
static bool has_weak_form(const struct http_head *request)
{
	const struct http_field *field = http_head_find(request, HTTP_NAME_IF_NONE_MATCH);

	return field && span_starts(field->value, SPAN_LIT("W/"));
}

/* A 304 describes the client's copy (RFC 9110 15.4.5), but has no Content-Type to decide by. */
static int not_modified(const struct exchange *x, struct http_head *head)
{
	int r = http_head_vary(head, SPAN_LIT("Accept-Encoding"));

	return r == 0 && has_weak_form(x->request) ? err_pass(etag_weaken(head)) : err_pass(r);
}

static int head_code(struct http_head *head, enum coding coding)
{
	http_head_remove(head, HTTP_NAME_ACCEPT_RANGES);
	int r = http_head_add_other(head, SPAN_LIT("Content-Encoding"), coding_name(coding));
	return r < 0 ? err_pass(r) : err_pass(etag_weaken(head));
}

/* ---- the pump -------------------------------------------------------------------------------- */

/* Returns FILTER_BUSY if the client could not take all of it. */
static int out_push(struct exchange *x, struct send_coded *coded)
{
	size_t before = coded->out.bytes;
	int r = body_filter_pass(&coded->filter, &coded->out, coded->ended);
	size_t sent = before - coded->out.bytes;

	metric_add(x->env->metrics, EDGE_METRIC_COMPRESSED_BYTES, sent);
	if (r < 0)
		return err_pass(r);
	if (!chain_empty(&coded->out))
		return FILTER_BUSY;
	coded->out_due = false;
	return FILTER_READY;
}

static void block_drop(struct send_coded *coded)
{
	if (coded->block)
		block_unref(TAKE(coded->block));
}

static bool block_ready(struct exchange *x, struct send_coded *coded)
{
	if (coded->block && BLOCK_BYTES - coded->block->len >= CODER_MIN_ROOM)
		return true;
	block_drop(coded);
	coded->block = slab_take(x->env->slab);
	return coded->block != NULL;
}

/* Runs the encoder into the block, appends to `out`, and returns the encoder's result. */
static int code(struct send_coded *coded, struct span *in)
{
	struct block *block = coded->block;
	struct coder_io io = { *in, block->bytes + block->len, BLOCK_BYTES - block->len };
	uint32_t from = block->len;
	int r = coder_run(coded->coder, &io, coded->want);

	if (r < 0)
		return err_pass(r);
	block->len = (uint32_t)(BLOCK_BYTES - io.room);
	chain_push_block(&coded->out, block, from, block->len - from);
	*in = io.in;
	return r;
}

static int take(struct send_coded *coded, struct chain *body, size_t *left)
{
	struct span in = span_first(chain_front(body), *left);
	size_t before = in.len;
	int r = code(coded, &in);

	if (r < 0)
		return err_pass(r);
	chain_drop(body, before - in.len);
	*left -= before - in.len;
	coded->held = true;
	return 0;
}

static int finish(struct send_coded *coded)
{
	struct span none = SPAN_NONE;
	int r = code(coded, &none);

	if (r < 0)
		return err_pass(r);
	if (r == CODER_FULL)
		return 0;
	if (coded->want == CODER_END) {
		coded->ended = true;
		coder_pool_give(TAKE(coded->coder)); /* a slow client must not hold on to it */
	}
	coded->want = CODER_TAKE;
	coded->held = coded->flush_due = false;
	coded->out_due = true;
	block_drop(coded); /* more input may not come for a long time */
	return 0;
}

static void hold(struct exchange *x, struct send_coded *coded, int64_t wait_ms)
{
	loop_timer_set(&coded->hold, mono_add_ms(loop_now(x->env->loop), wait_ms));
}

/* Selects the encoder's next operation. Returns false if there is none. */
static bool want_next(struct send_coded *coded, const struct chain *body)
{
	if (coded->want != CODER_TAKE || !chain_empty(body))
		return true;
	if (coded->taken)
		coded->want = CODER_END;
	else if (coded->flush_due)
		coded->want = CODER_FLUSH;
	return coded->want != CODER_TAKE;
}

static int coder_step(struct exchange *x, struct send_coded *coded, struct chain *body,
		      size_t *left)
{
	bool takes = coded->want == CODER_TAKE;

	if ((takes && !*left) || !block_ready(x, coded)) {
		hold(x, coded, takes && !*left ? 0 : HOLD_MS);
		return FILTER_BUSY;
	}
	return takes ? err_pass(take(coded, body, left)) : err_pass(finish(coded));
}

/* Returns FILTER_BUSY if input or output is left, or if the body has ended. */
static int pump(struct exchange *x, struct send_coded *coded, struct chain *body, bool end)
{
	size_t left = TURN_BYTES;
	int r = FILTER_READY;

	while (r == FILTER_READY) {
		coded->taken |= end && chain_empty(body);
		if (coded->out_due || coded->out.bytes >= BLOCK_BYTES)
			r = out_push(x, coded);
		if (r != FILTER_READY)
			break;
		if (coded->ended)
			return FILTER_BUSY;
		if (!want_next(coded, body)) {
			if (coded->held && coded->hold.at.ns == MONO_NEVER.ns)
				hold(x, coded, HOLD_MS);
			return FILTER_READY;
		}
		r = coder_step(x, coded, body, &left);
	}
	return r < 0 ? err_pass(r) : r;
}

static int send_coded_body(struct body_filter *filter, struct chain *body, bool end)
{
	struct send_coded *coded = CONTAINER_OF(filter, struct send_coded, filter);
	struct exchange *x = filter->x;
	size_t before = body->bytes;

	coded->flush_due |= coded->events && before;
	int r = pump(x, coded, body, end);
	metric_add(x->env->metrics, EDGE_METRIC_COMPRESSED_FROM_BYTES, before - body->bytes);
	coded->waits = !chain_empty(body);
	return r < 0 ? err_pass(r) : 0;
}

static int send_coded_resume(struct body_filter *filter)
{
	struct chain none = { 0 };

	return err_pass(
		pump(filter->x, CONTAINER_OF(filter, struct send_coded, filter), &none, false));
}

static void on_hold(void *arg)
{
	struct send_coded *coded = arg;
	struct exchange *x = coded->filter.x;

	coded->flush_due |= coded->held;
	if (coded->waits)
		exchange_pump(x);
	else if (send_coded_resume(&coded->filter) < 0)
		exchange_fail(x, REASON_MEMORY);
}

/* ---- start and end ---- */

static void send_coded_fini(void *filter)
{
	struct send_coded *coded = CONTAINER_OF(filter, struct send_coded, filter);

	loop_timer_stop(&coded->hold);
	chain_clear(&coded->out);
	block_drop(coded);
	coder_pool_give(coded->coder);
}

/* FILTER_BUSY: no encoder is available. Errors: -ENOBUFS. */
static int begin(struct exchange *x, struct http_head *head, enum coding coding)
{
	const struct http_field *type = http_head_find(head, HTTP_NAME_CONTENT_TYPE);
	struct send_coded *coded = ARENA_NEW(x->arena, struct send_coded);

	if (!coded)
		return err_new(-ENOBUFS);
	coded->coder = coder_pool_take(x->env->coders, coding,
				       compress_level(&x->route->conf->compress, coding));
	if (!coded->coder) {
		metric_add(x->env->metrics, EDGE_METRIC_COMPRESS_FULL, 1);
		return FILTER_BUSY;
	}
	coded->filter = (struct body_filter){ .body = send_coded_body,
					      .resume = send_coded_resume,
					      .release = send_coded_fini };
	coded->events = compress_is_events(type->value);
	loop_timer_init(&coded->hold, x->env->loop, on_hold, coded);
	exchange_add_body_filter(x, &coded->filter);
	return FILTER_READY;
}

static int negotiate_encoding(struct exchange *x, struct http_head *head)
{
	const struct compress_conf *conf = &x->route->conf->compress;
	bool to_head = x->request->method == HTTP_METHOD_HEAD;
	enum coding coding;

	if (head->status == 304)
		return err_pass(not_modified(x, head));
	if (!compress_fits(conf, head))
		return 0;
	int r = http_head_vary(head, SPAN_LIT("Accept-Encoding"));
	if (r < 0 || !compress_choose(conf, x->request, &coding))
		return err_pass(r);
	switch (exchange_use_encoded(x, coding, head)) {
	case SERVE_CODED_READY:
		return err_pass(head_code(head, coding));
	case SERVE_CODED_USELESS:
		return 0;
	case SERVE_CODED_NONE:
		break;
	}
	/* Without Content-Length, an HTTP/1.0 client would lose its connection. */
	if ((x->is_head_only && !to_head) ||
	    (x->request->version_major == 1 && x->request->version_minor == 0))
		return 0;
	if (!to_head)
		r = begin(x, head, coding);
	if (r != FILTER_READY)
		return r < 0 ? err_pass(r) : 0;
	head->has_length = false;
	if (head->body != HTTP_BODY_NONE)
		head->body = HTTP_BODY_STREAM;
	return err_pass(head_code(head, coding));
}

int send_coded_head(struct exchange *x, struct http_head *head)
{
	bool applies = x->route && x->route->conf->compress.set && (x->own || !x->is_rescued_out);

	return applies ? err_pass(negotiate_encoding(x, head)) : 0;
}
