/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: nothing is copied for a client that keeps up. While blocks are tight nothing
 * more is held: then the origin waits, as without it.
 */
#include "edge/exchange/output/response_buffer.h"

#include "core/base/error.h"

struct hold {
	struct body_buffer buffer;
	uint64_t max_bytes, n_given;
	bool ended; /* the origin has said all */
};

void hold_begin(struct exchange *x)
{
	x->hold = ARENA_NEW(x->arena, struct hold);
	if (!x->hold)
		return;
	body_buffer_init(&x->hold->buffer, x->env->slab, UINT64_MAX);
	x->hold->max_bytes = x->route->conf->proxy.buffer_response_bytes;
	x->hold->n_given = 0;
	x->hold->ended = false;
}

void hold_end(struct exchange *x)
{
	if (x->hold)
		body_buffer_fini(&x->hold->buffer);
	x->hold = NULL;
}

/* As much as there is room for. */
static void hold_take(struct exchange *x, struct chain *body)
{
	struct hold *hold = x->hold;
	struct chain part = { .n = 0 };
	uint64_t n_held = hold->buffer.n_bytes - hold->n_given;

	if (n_held >= hold->max_bytes || slab_is_tight(x->env->slab))
		return;
	chain_move(&part, body, hold->max_bytes - n_held);
	if (body_buffer_take(&hold->buffer, &part) < 0) /* no block */
		chain_put_back(body, &part);
}

int hold_send(struct exchange *x, struct chain *body, bool end)
{
	struct hold *hold = x->hold;

	if (body_buffer_is_dry(&hold->buffer)) {
		int r = exchange_send_body(x, body, end);
		if (r < 0 || chain_empty(body))
			return err_pass(r);
	}
	hold_take(x, body);
	hold->ended = end && chain_empty(body);
	return 0;
}

int hold_push(struct exchange *x)
{
	struct hold *hold = x->hold;

	while (!body_buffer_is_dry(&hold->buffer)) {
		bool last;
		struct chain *front = body_buffer_give(&hold->buffer, &last);
		size_t before = front->bytes;
		int r = exchange_send_body(x, front, hold->ended && last);
		if (r < 0)
			return err_pass(r);
		hold->n_given += before - front->bytes;
		if (!chain_empty(front))
			break;
	}
	if (!hold->ended)
		fetch_want_body(x->fetch);
	return 0;
}
