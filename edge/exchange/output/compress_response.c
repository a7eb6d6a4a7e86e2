/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_response: one pump, which runs on new input, on space at the client, and on the flush
 * timer.
 */
#include "edge/exchange/output/compress_response.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder.h"
#include "edge/http/edge_metrics_list.h"

enum {
	/* How long output waits for more input, and input for a free block. */
	FLUSH_DELAY_MS = 5,
	/* Input per response and loop iteration, so that other requests are served too. */
	MAX_INPUT_BYTES = 128 << 10,
};

struct compress_filter {
	struct body_filter filter;
	struct encoder *encoder; /* owned; NULL: it has ended */
	enum encoder_op op;      /* its current operation */
	struct chain out;        /* output that has not been sent */
	struct block *block;     /* a reference, or NULL; receives more output */
	struct loop_timer timer; /* flushes pending output, or retries */
	bool is_events;          /* an event stream: flush at once */
	bool unflushed;          /* the encoder has input that the client cannot decode yet */
	bool flush_due;          /* that input is to be flushed */
	bool out_due;            /* send `out`, however small it is */
	bool source_waits;       /* the source must be pumped when there is space */
	bool input_ended;        /* the source is not pumped any more */
	bool ended;              /* the encoder has finished, and `out` is the rest */
};

/* ---- the head ---- */

/* "x" becomes W/"x": the content is equivalent, but the bytes differ (RFC 9110 8.8.1). */
static int etag_weaken(struct http_head *head)
{
	const struct http_header *etag = http_head_find(head, HTTP_NAME_ETAG);

	if (!etag || span_starts(etag->value, SPAN_LIT("W/")))
		return 0;
	const char *weak = arena_printf(head->arena, "W/%.*s", SPAN_FMT(etag->value));
	return weak ? err_pass(http_head_set(head, HTTP_NAME_ETAG, span_str(weak)))
		    : err_new(-ENOBUFS);
}

/* A weak ETag suggests that the client has the compressed form. */
static bool has_weak_etag(const struct http_head *request)
{
	const struct http_header *header = http_head_find(request, HTTP_NAME_IF_NONE_MATCH);

	return header && span_starts(header->value, SPAN_LIT("W/"));
}

/* A 304 describes the client's copy (RFC 9110 15.4.5), but has no Content-Type to decide by. */
static int compress_on_304(const struct exchange *x, struct http_head *head)
{
	int r = http_head_vary(head, SPAN_LIT("Accept-Encoding"));

	return r == 0 && has_weak_etag(x->request) ? err_pass(etag_weaken(head)) : err_pass(r);
}

static int set_content_encoding(struct http_head *head, enum coding coding)
{
	http_head_remove(head, HTTP_NAME_ACCEPT_RANGES);
	int r = http_head_add_other(head, SPAN_LIT("Content-Encoding"), coding_name(coding));
	return r < 0 ? err_pass(r) : err_pass(etag_weaken(head));
}

/* ---- the pump ---- */

/* Returns FILTER_BUSY if the client could not take all of it. */
static int compress_push_output(struct exchange *x, struct compress_filter *comp)
{
	size_t before = comp->out.bytes;
	int r = body_filter_pass(&comp->filter, &comp->out, comp->ended);
	size_t sent = before - comp->out.bytes;

	metric_add(x->ctx->metrics, EDGE_METRIC_COMPRESSED_BYTES, sent);
	if (r < 0)
		return err_pass(r);
	if (!chain_empty(&comp->out))
		return FILTER_BUSY;
	comp->out_due = false;
	return FILTER_READY;
}

static void compress_drop_block(struct compress_filter *comp)
{
	if (comp->block)
		block_unref(TAKE(comp->block));
}

static bool compress_get_block(struct exchange *x, struct compress_filter *comp)
{
	if (comp->block && BLOCK_BYTES - comp->block->len >= ENCODER_MIN_SPACE)
		return true;
	compress_drop_block(comp);
	comp->block = slab_take(x->ctx->slab);
	return comp->block != NULL;
}

/* Runs the encoder into the block, appends to `out`, and returns the encoder's result. */
static int compress_run_encoder(struct compress_filter *comp, struct span *in)
{
	struct block *block = comp->block;
	struct encoder_io io = { *in, block->bytes + block->len, BLOCK_BYTES - block->len };
	uint32_t from = block->len;
	int r = encoder_run(comp->encoder, &io, comp->op);

	if (r < 0)
		return err_pass(r);
	block->len = (uint32_t)(BLOCK_BYTES - io.space);
	chain_push_block(&comp->out, block, from, block->len - from);
	*in = io.in;
	return r;
}

static int compress_input(struct compress_filter *comp, struct chain *body, size_t *left)
{
	struct span in = span_first(chain_front(body), *left);
	size_t before = in.len;
	int r = compress_run_encoder(comp, &in);

	if (r < 0)
		return err_pass(r);
	chain_drop(body, before - in.len);
	*left -= before - in.len;
	comp->unflushed = true;
	return 0;
}

static int compress_flush(struct compress_filter *comp)
{
	struct span none = SPAN_NONE;
	int r = compress_run_encoder(comp, &none);

	if (r < 0)
		return err_pass(r);
	if (r == ENCODER_FULL)
		return 0;
	if (comp->op == ENCODER_END) {
		comp->ended = true;
		encoder_pool_release(
			TAKE(comp->encoder)); /* a slow client must not hold on to it */
	}
	comp->op = ENCODER_WRITE;
	comp->unflushed = comp->flush_due = false;
	comp->out_due = true;
	compress_drop_block(comp); /* more input may not come for a long time */
	return 0;
}

static void compress_set_timer(struct exchange *x, struct compress_filter *comp, int64_t wait_ms)
{
	loop_timer_set(&comp->timer, mono_add_ms(loop_now(x->ctx->loop), wait_ms));
}

/* Selects the encoder's next operation. Returns false if there is none. */
static bool compress_next_op(struct compress_filter *comp, const struct chain *body)
{
	if (comp->op != ENCODER_WRITE || !chain_empty(body))
		return true;
	if (comp->input_ended)
		comp->op = ENCODER_END;
	else if (comp->flush_due)
		comp->op = ENCODER_FLUSH;
	return comp->op != ENCODER_WRITE;
}

static int compress_step(struct exchange *x, struct compress_filter *comp, struct chain *body,
			 size_t *left)
{
	bool takes = comp->op == ENCODER_WRITE;

	if ((takes && !*left) || !compress_get_block(x, comp)) {
		compress_set_timer(x, comp, takes && !*left ? 0 : FLUSH_DELAY_MS);
		return FILTER_BUSY;
	}
	return takes ? err_pass(compress_input(comp, body, left)) : err_pass(compress_flush(comp));
}

/* Returns FILTER_BUSY if input or output is left, or if the body has ended. */
static int compress_pump(struct exchange *x, struct compress_filter *comp, struct chain *body,
			 bool end)
{
	size_t left = MAX_INPUT_BYTES;
	int r = FILTER_READY;

	while (r == FILTER_READY) {
		comp->input_ended |= end && chain_empty(body);
		if (comp->out_due || comp->out.bytes >= BLOCK_BYTES)
			r = compress_push_output(x, comp);
		if (r != FILTER_READY)
			break;
		if (comp->ended)
			return FILTER_BUSY;
		if (!compress_next_op(comp, body)) {
			if (comp->unflushed && comp->timer.at.ns == MONO_NEVER.ns)
				compress_set_timer(x, comp, FLUSH_DELAY_MS);
			return FILTER_READY;
		}
		r = compress_step(x, comp, body, &left);
	}
	return r < 0 ? err_pass(r) : r;
}

static int compress_on_body(struct body_filter *filter, struct chain *body, bool end)
{
	struct compress_filter *comp = CONTAINER_OF(filter, struct compress_filter, filter);
	struct exchange *x = filter->x;
	size_t before = body->bytes;

	comp->flush_due |= comp->is_events && before;
	int r = compress_pump(x, comp, body, end);
	metric_add(x->ctx->metrics, EDGE_METRIC_COMPRESSED_FROM_BYTES, before - body->bytes);
	comp->source_waits = !chain_empty(body);
	return r < 0 ? err_pass(r) : 0;
}

static int compress_resume(struct body_filter *filter)
{
	struct chain none = { 0 };

	return err_pass(compress_pump(
		filter->x, CONTAINER_OF(filter, struct compress_filter, filter), &none, false));
}

static void on_compress_timer(void *arg)
{
	struct compress_filter *comp = arg;
	struct exchange *x = comp->filter.x;

	comp->flush_due |= comp->unflushed;
	if (comp->source_waits)
		exchange_pump(x);
	else if (compress_resume(&comp->filter) < 0)
		exchange_fail(x, REASON_MEMORY);
}

/* ---- start and end ---- */

static void compress_release(void *filter)
{
	struct compress_filter *comp = CONTAINER_OF(filter, struct compress_filter, filter);

	loop_timer_stop(&comp->timer);
	chain_clear(&comp->out);
	compress_drop_block(comp);
	encoder_pool_release(comp->encoder);
}

/* FILTER_BUSY: no encoder is available. Errors: -ENOBUFS. */
static int compress_begin(struct exchange *x, struct http_head *head, enum coding coding)
{
	const struct http_header *type = http_head_find(head, HTTP_NAME_CONTENT_TYPE);
	struct compress_filter *comp = ARENA_NEW(x->arena, struct compress_filter);

	if (!comp)
		return err_new(-ENOBUFS);
	comp->encoder = encoder_pool_acquire(x->ctx->encoders, coding,
					     compress_level(&x->route->conf->compress, coding));
	if (!comp->encoder) {
		metric_add(x->ctx->metrics, EDGE_METRIC_COMPRESS_FULL, 1);
		return FILTER_BUSY;
	}
	comp->filter = (struct body_filter){ .body = compress_on_body,
					     .resume = compress_resume,
					     .release = compress_release };
	comp->is_events = compress_is_event_stream(type->value);
	loop_timer_init(&comp->timer, x->ctx->loop, on_compress_timer, comp);
	exchange_add_body_filter(x, &comp->filter);
	return FILTER_READY;
}

static int negotiate_encoding(struct exchange *x, struct http_head *head)
{
	const struct compress_conf *conf = &x->route->conf->compress;
	bool is_head = x->request->method == HTTP_METHOD_HEAD;
	enum coding coding;

	if (head->status == 304)
		return err_pass(compress_on_304(x, head));
	if (!compress_applies(conf, head))
		return 0;
	int r = http_head_vary(head, SPAN_LIT("Accept-Encoding"));
	if (r < 0 || !compress_choose(conf, x->request, &coding))
		return err_pass(r);
	switch (exchange_use_encoded(x, coding, head)) {
	case ENCODED_COPY_READY:
		return err_pass(set_content_encoding(head, coding));
	case ENCODED_COPY_USELESS:
		return 0;
	case ENCODED_COPY_NONE:
		break;
	}
	/* Without Content-Length, an HTTP/1.0 client would lose its connection. */
	if ((x->is_head_only && !is_head) ||
	    (x->request->version_major == 1 && x->request->version_minor == 0))
		return 0;
	if (!is_head)
		r = compress_begin(x, head, coding);
	if (r != FILTER_READY)
		return r < 0 ? err_pass(r) : 0;
	head->has_length = false;
	if (head->body != HTTP_BODY_NONE)
		head->body = HTTP_BODY_STREAM;
	return err_pass(set_content_encoding(head, coding));
}

int compress_on_head(struct exchange *x, struct http_head *head)
{
	bool applies =
		x->route && x->route->conf->compress.set && (x->is_local || !x->is_rescued_out);

	return applies ? err_pass(negotiate_encoding(x, head)) : 0;
}
