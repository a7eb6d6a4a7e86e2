/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: nothing is copied for a client that keeps up. While memory blocks are scarce,
 * nothing more is buffered, and the origin waits.
 */
#include "edge/exchange/output/response_buffer.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct response_buffer {
	struct body_filter filter;
	struct body_buffer buffer;
	uint64_t max_bytes, n_sent;
	bool ended; /* the origin has sent the whole body */
};

static void response_buffer_append(struct response_buffer *buf, struct chain *body)
{
	struct chain part = { .n = 0 };
	uint64_t n_buffered = buf->buffer.n_bytes - buf->n_sent;

	if (n_buffered >= buf->max_bytes || slab_is_tight(buf->filter.x->ctx->slab))
		return;
	chain_move(&part, body, buf->max_bytes - n_buffered);
	if (body_buffer_append(&buf->buffer, &part) < 0) /* no block */
		chain_put_back(body, &part);
}

static int response_buffer_on_body(struct body_filter *filter, struct chain *body, bool end)
{
	struct response_buffer *buf = CONTAINER_OF(filter, struct response_buffer, filter);

	if (body_buffer_is_drained(&buf->buffer)) {
		int r = body_filter_pass(filter, body, end);
		if (r < 0 || chain_empty(body))
			return err_pass(r);
	}
	response_buffer_append(buf, body);
	buf->ended = end && chain_empty(body);
	return 0;
}

static int response_buffer_resume(struct body_filter *filter)
{
	struct response_buffer *buf = CONTAINER_OF(filter, struct response_buffer, filter);

	while (!body_buffer_is_drained(&buf->buffer)) {
		bool last;
		struct chain *front = body_buffer_next(&buf->buffer, &last);
		size_t before = front->bytes;
		int r = body_filter_pass(filter, front, buf->ended && last);
		if (r < 0)
			return err_pass(r);
		buf->n_sent += before - front->bytes;
		if (!chain_empty(front))
			break;
	}
	return buf->ended ? FILTER_BUSY : FILTER_READY;
}

static void response_buffer_release(void *filter)
{
	body_buffer_fini(&CONTAINER_OF(filter, struct response_buffer, filter)->buffer);
}

int response_buffer_on_head(struct exchange *x, const struct http_head *head)
{
	uint64_t max_bytes = x->route->conf->proxy.buffer_response_bytes;
	struct response_buffer *buf;

	if (!max_bytes || x->is_head_only || head->body == HTTP_BODY_TUNNEL ||
	    !(buf = ARENA_NEW(x->arena, struct response_buffer)))
		return 0;
	buf->filter = (struct body_filter){ .body = response_buffer_on_body,
					    .resume = response_buffer_resume,
					    .release = response_buffer_release };
	buf->max_bytes = max_bytes;
	body_buffer_init(&buf->buffer, x->ctx->slab, UINT64_MAX);
	exchange_add_body_filter(x, &buf->filter);
	return 0;
}
