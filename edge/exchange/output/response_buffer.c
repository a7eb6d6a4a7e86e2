/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: nothing is copied for a client that keeps up. While memory blocks are scarce,
 * nothing more is buffered, and the origin waits.
 */
#include "edge/exchange/output/response_buffer.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct hold {
	struct body_filter filter;
	struct body_buffer buffer;
	uint64_t max_bytes, n_given;
	bool ended; /* the origin has sent the whole body */
};

static void hold_take(struct hold *hold, struct chain *body)
{
	struct chain part = { .n = 0 };
	uint64_t n_held = hold->buffer.n_bytes - hold->n_given;

	if (n_held >= hold->max_bytes || slab_is_tight(hold->filter.x->env->slab))
		return;
	chain_move(&part, body, hold->max_bytes - n_held);
	if (body_buffer_take(&hold->buffer, &part) < 0) /* no block */
		chain_put_back(body, &part);
}

static int hold_send(struct body_filter *filter, struct chain *body, bool end)
{
	struct hold *hold = CONTAINER_OF(filter, struct hold, filter);

	if (body_buffer_is_dry(&hold->buffer)) {
		int r = body_filter_pass(filter, body, end);
		if (r < 0 || chain_empty(body))
			return err_pass(r);
	}
	hold_take(hold, body);
	hold->ended = end && chain_empty(body);
	return 0;
}

static int hold_push(struct body_filter *filter)
{
	struct hold *hold = CONTAINER_OF(filter, struct hold, filter);

	while (!body_buffer_is_dry(&hold->buffer)) {
		bool last;
		struct chain *front = body_buffer_give(&hold->buffer, &last);
		size_t before = front->bytes;
		int r = body_filter_pass(filter, front, hold->ended && last);
		if (r < 0)
			return err_pass(r);
		hold->n_given += before - front->bytes;
		if (!chain_empty(front))
			break;
	}
	return hold->ended ? FILTER_BUSY : FILTER_READY;
}

static void hold_end(void *filter)
{
	body_buffer_fini(&CONTAINER_OF(filter, struct hold, filter)->buffer);
}

int hold_begin(struct exchange *x, const struct http_head *head)
{
	uint64_t max_bytes = x->route->conf->proxy.buffer_response_bytes;
	struct hold *hold;

	if (!max_bytes || x->is_head_only || head->body == HTTP_BODY_TUNNEL ||
	    !(hold = ARENA_NEW(x->arena, struct hold)))
		return 0;
	hold->filter =
		(struct body_filter){ .body = hold_send, .resume = hold_push, .release = hold_end };
	hold->max_bytes = max_bytes;
	body_buffer_init(&hold->buffer, x->env->slab, UINT64_MAX);
	exchange_add_body_filter(x, &hold->filter);
	return 0;
}
