/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_body: appends the response body to the cache object. A body that exceeds the size limit goes
 * only to its current readers, and stays at most one window ahead of them.
 */
#include "core/base/error.h"
#include "edge/cache/packed_headers.h"
#include "edge/exchange/cache/fill_priv.h"

enum {
	RESERVE_BYTES = 256 * 1024, /* the increment for a body of unknown length */
	WINDOW_BYTES = 1 << 20,     /* read-ahead for a body that is not stored */
};

bool fill_reserve_size(struct fill *fill, struct http_head *head)
{
	if (head->body != HTTP_BODY_LENGTH)
		return true;
	if (head->body_length > cache_rules_conf(fill->rules)->max_object_bytes)
		return false;
	if (inflight_reserve(fill->inflight, head->body_length))
		return true;
	if (!fill_is_slice(fill, head) || !fill->leader)
		return false;
	/* A client may be in mid-response, so stream the slice as if its length were unknown. */
	fill->length = head->body_length;
	head->body = HTTP_BODY_STREAM;
	return true;
}

/* Returns false if the body is truncated, and therefore broken. */
static bool fill_end_writer(struct fill *fill)
{
	if (fill->length && cache_body_filled(fill->writer.object) != fill->length)
		return false;
	return cache_writer_end(&fill->writer);
}

static void fill_complete(struct fill *fill)
{
	inflight_finish(fill->inflight, !fill->is_oversized && !fill->is_private, fill_now_s(fill));
	fill->filling = false;
	fill_release(fill);
}

void fill_body_fail(struct fill *fill)
{
	cache_writer_abort(&fill->writer);
	inflight_finish(fill->inflight, false, fill_now_s(fill));
	fill->filling = false;
	fill_release(fill);
}

void fill_body_end(struct fill *fill)
{
	if (fill_end_writer(fill))
		fill_complete(fill);
	else
		fill_body_fail(fill);
}

/* The body is too large to store. Only its current readers get it. */
static void fill_mark_oversized(struct fill *fill)
{
	fill->is_oversized = true;
	fill->window_end = cache_body_filled(fill->writer.object) + WINDOW_BYTES;
	inflight_overflow(fill->inflight, &fill->writer);
}

/* Checks the object size limit, and reserves in-flight memory for `n` more bytes. */
static bool fill_reserve_more(struct fill *fill, size_t n)
{
	uint64_t filled = cache_body_filled(fill->writer.object) + n;

	if (filled > cache_rules_conf(fill->rules)->max_object_bytes)
		return false;
	while (fill->reserved < filled && !fill->writer.object->has_length) {
		if (!inflight_reserve(fill->inflight, RESERVE_BYTES))
			return false;
		fill->reserved += RESERVE_BYTES;
	}
	return true;
}

static void on_readers_caught_up(void *arg)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	fill->window_end = cache_body_filled(fill->writer.object) + WINDOW_BYTES;
	fetch_want_body(fill->fetch);
}

/* Returns true if the readers are too far behind. */
static bool fill_must_pause(struct fill *fill)
{
	if (!fill->is_oversized || cache_body_filled(fill->writer.object) < fill->window_end)
		return false;
	if (!fill->wakeup)
		fill->wakeup = wakeup_new(fill->ctx->mailbox, on_readers_caught_up, fill);
	if (!fill->wakeup || fill->wakeup->pending)
		return fill->wakeup != NULL;
	fill->wakeup->pending = true;
	if (inflight_pause(fill->inflight, &fill->wakeup->waiter))
		return true;
	fill->wakeup->pending = false;
	fill->window_end = cache_body_filled(fill->writer.object) + WINDOW_BYTES;
	return false;
}

static int fill_append_body(struct fill *fill, struct chain *body)
{
	int r = 0;

	while (r == 0 && !chain_empty(body)) {
		struct span part = chain_front(body);
		r = cache_writer_add(&fill->writer, part);
		chain_drop(body, part.len);
	}
	return err_pass(r);
}

void fill_on_body(void *arg, struct chain *body, bool end)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (!fill->filling) { /* it has failed, and is about to be freed */
		chain_clear(body);
		return;
	}
	if (!fill->is_oversized && !fill_reserve_more(fill, body->bytes))
		fill_mark_oversized(fill);
	if (fill->is_oversized && !fill->leader && inflight_n_readers(fill->inflight) == 0) {
		chain_clear(body);
		fill_body_fail(fill); /* no reader is left */
		return;
	}
	if (fill_must_pause(fill))
		return;
	if (fill_append_body(fill, body) < 0) {
		chain_clear(body);
		fill_body_fail(fill);
	} else if (end) {
		fill_body_end(fill);
	} else {
		inflight_notify(fill->inflight);
	}
}

void fill_on_trailers(void *arg, const struct http_head *trailers)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);
	struct http_head head, shared;

	/* Without memory the trailers are discarded, which RFC 9110 6.5.1 allows. */
	if (!fill->filling || http_head_init(&head, &fill->arena) < 0 ||
	    packed_read(cache_object_head(fill->writer.object), &head) < 0 ||
	    http_head_copy(trailers, &fill->arena, &shared) < 0)
		return;
	cache_rules_strip_trailers(fill->rules, &head, &shared);
	(void)cache_writer_trailers(&fill->writer, &shared);
}
