/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_body: sends the request body, and buffers it for retries. It is buffered if the pool
 * retries requests that an origin may have acted on, or if a keep-alive connection may be stale. A
 * body beyond the limit is streamed, and the request is sent only once.
 */
#include "core/base/error.h"
#include "edge/fetch/fetch_priv.h"

static bool is_too_large(const struct fetch *fetch)
{
	const struct http_head *request = fetch->request;

	return request->has_length && request->body_length > fetch->pool->retry.max_body_bytes;
}

void fetch_body_begin(struct fetch *fetch, const struct fetch_setup *setup)
{
	struct fetch_body *body = &fetch->body;

	if (setup->body) {
		*body = (struct fetch_body){ .held = setup->body,
					     .whole = !setup->body_goes_on,
					     .trailers = setup->trailers };
		setup->body->keeps = true; /* even `retries: 0` replaces a stale connection */
		return;
	}
	if (fetch->pool->retry.repeats)
		fetch_body_hold_if_small(fetch);
}

void fetch_body_hold_if_small(struct fetch *fetch)
{
	if (!fetch->body.held && !is_too_large(fetch))
		fetch_body_hold(fetch);
}

bool fetch_body_may_be_lost(const struct fetch *fetch)
{
	const struct http_head *request = fetch->request;

	return request->body != HTTP_BODY_NONE && !fetch->body.whole &&
	       (!request->has_length || is_too_large(fetch));
}

void fetch_body_hold(struct fetch *fetch)
{
	const struct retry_rules *rules = &fetch->pool->retry;
	struct fetch_body *body = &fetch->body;

	if (body->held)
		body->held->max_bytes = MAX(body->held->max_bytes, rules->max_body_bytes);
	if (body->held || body->lost || fetch->request->body == HTTP_BODY_NONE)
		return;
	body->held = ARENA_NEW(&fetch->arena, struct body_buffer);
	if (!body->held)
		return;
	body->own = true;
	body_buffer_init(body->held, fetch->env->slab, rules->max_body_bytes);
	body->held->keeps = true;
}

void fetch_body_end(struct fetch *fetch)
{
	struct body_buffer *held = TAKE(fetch->body.held);

	if (held && fetch->body.own)
		body_buffer_fini(held);
}

void fetch_body_again(struct fetch *fetch)
{
	fetch->body.sent = false;
	if (fetch->body.held)
		body_buffer_rewind(fetch->body.held);
}

void fetch_body_settle(struct fetch *fetch)
{
	if (fetch->body.held)
		body_buffer_let_go(fetch->body.held);
}

/* Sends the unsent part of the buffer. *ret_drained: none is left. Errors: -ENOMEM. */
static int held_send(struct fetch *fetch, bool *ret_dry)
{
	const struct requester_ops *ops = fetch->try->requester->ops;
	struct fetch_body *body = &fetch->body;
	bool last = body->sent;

	*ret_dry = false;
	while (!last) {
		struct chain *chain = body_buffer_give(body->held, &last);
		bool end = last && body->whole;
		if (chain_empty(chain) && !end)
			break;
		if (end && body->trailers) /* a new try does not have them yet */
			ops->set_trailers(fetch->try->requester, body->trailers);
		int r = ops->send_body(fetch->try->requester, chain, end);
		if (r < 0)
			return err_pass(r);
		if (!chain_empty(chain))
			return 0; /* resumes when the origin is writable */
		body->sent = end;
	}
	*ret_dry = true;
	return 0;
}

void fetch_body_pump(struct fetch *fetch)
{
	bool dry = true;
	int r = fetch->body.held ? held_send(fetch, &dry) : 0;

	if (r < 0) {
		fetch_try_drop(fetch->try, POOL_LEFT);
		fetch_fail(fetch, REASON_MEMORY);
	} else if (dry && !fetch->body.whole) {
		fetch->events->on_ready(fetch->subscriber);
	}
}

/* Returns false if the buffer is full (a part may have been taken) or slab blocks are scarce. */
static bool hold(struct fetch *fetch, struct chain *chain, bool end)
{
	struct fetch_body *body = &fetch->body;

	if (slab_is_tight(fetch->env->slab) ||
	    body_buffer_take(body->held, chain) != BODY_BUFFER_OK)
		return false;
	body->whole = end;
	return true;
}

int fetch_body_send(struct fetch *fetch, struct chain *chain, bool end)
{
	struct requester *requester = fetch->try->requester;
	struct fetch_body *body = &fetch->body;
	bool dry = false;

	if (body->held && (!body_buffer_is_dry(body->held) || body->held->keeps)) {
		bool held = hold(fetch, chain, end);
		int r = requester ? held_send(fetch, &dry) : 0;
		if (r < 0 || held || !dry) /* the rest waits for on_ready() */
			return err_pass(r);
	}
	fetch_body_end(fetch);
	body->lost = true;
	return err_pass(requester->ops->send_body(requester, chain, end));
}
