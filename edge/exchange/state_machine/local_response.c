/* SPDX-License-Identifier: Apache-2.0
 *
 * local_response: builds and sends a response that the edge generates itself.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/state_machine/machine.h"

/* Without a head, the request is dropped or there was no memory for a response. */
static void pump_local_response(struct exchange *x)
{
	struct exchange_machine *m = machine_of(x);
	struct chain body = { 0 };

	if (!m->response) {
		exchange_fail(x, x->reason);
		return;
	}
	int r = x->head_sent ? 0 : exchange_send_head(x, m->response, m->local_body.len == 0);
	if (r == 0 && m->local_body.len) {
		/* The bytes are static or in the arena, which lives as long as the responder. */
		chain_push(&body,
			   (struct slice){ m->local_body.at, (uint32_t)m->local_body.len, NULL });
		r = exchange_send_body(x, &body, true);
		m->local_body = span_from(m->local_body, m->local_body.len - body.bytes);
		chain_clear(&body);
	}
	if (r < 0)
		exchange_fail(x, REASON_MEMORY);
}

static const struct response_source local_source = { .pump = pump_local_response };

/* RFC 9110 9.3.7, 15.5.6. */
static struct span allowed_methods(const struct exchange *x)
{
	if (x->route && x->route->action == ROUTE_FILES && !x->route->conf->proxy.set)
		return SPAN_LIT("GET, HEAD, OPTIONS");
	return SPAN_LIT("GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS");
}

/* A random delay keeps clients from retrying at the same time. */
static int add_retry_after(struct exchange *x, struct http_head *head)
{
	const char *after_s =
		arena_printf(x->arena, "%u", 1 + (unsigned)rng_below(&x->ctx->rng, 5));

	if (!after_s)
		return err_new(-ENOBUFS);
	return err_pass(http_head_add_other(head, SPAN_LIT("Retry-After"), span_str(after_s)));
}

int build_local_head(struct exchange *x, unsigned status, struct span content_type,
		     struct span body, struct http_head **ret_head)
{
	bool has_body = http_status_has_body(status);
	struct http_head *head = ARENA_NEW(x->arena, struct http_head);
	int r = head ? http_head_init(head, x->arena) : err_new(-ENOBUFS);

	if (r < 0)
		return err_pass(r);
	head->status = (uint16_t)status;
	head->reason = http_status_reason(status);
	head->version_major = 1;
	head->version_minor = 1;
	head->has_length = has_body;
	head->body_length = body.len;
	head->body = has_body && x->request->method != HTTP_METHOD_HEAD ? HTTP_BODY_LENGTH
									: HTTP_BODY_NONE;
	if (has_body && content_type.len)
		r = http_head_add(head, HTTP_NAME_CONTENT_TYPE, content_type);
	bool is_options = status == 204 && x->request->method == HTTP_METHOD_OPTIONS;
	if (r == 0 && (status == 405 || is_options))
		r = http_head_add_other(head, SPAN_LIT("Allow"), allowed_methods(x));
	if (r == 0 && x->reason == REASON_OVERLOADED)
		r = add_retry_after(x, head);
	*ret_head = head;
	return err_pass(r);
}

enum exchange_step deliver_local_head(struct exchange *x, int r, struct http_head *head,
				      struct span body)
{
	struct exchange_machine *m = machine_of(x);
	struct exchange_cleanup *cleanup;

	MUST(!m->source);
	SLIST_FOREACH(cleanup, &m->cleanups, link)
	{
		if (cleanup->cancel)
			cleanup->cancel(cleanup->arg);
	}
	x->is_local = true;
	if (r < 0 || m->pipeline->filter_head(x, head, ON_EDGE) < 0)
		return exchange_drop(x, REASON_MEMORY);
	m->response = head;
	m->local_body = head->body == HTTP_BODY_LENGTH ? body : SPAN_NONE;
	return exchange_deliver(x, &local_source);
}

enum exchange_step exchange_respond(struct exchange *x, unsigned status, struct span content_type,
				    struct span body)
{
	struct http_head *head = NULL;
	int r = build_local_head(x, status, content_type, body, &head);

	return deliver_local_head(x, r, head, body);
}

enum exchange_step exchange_redirect(struct exchange *x, unsigned status, struct span location)
{
	struct http_head *head = NULL;
	int r = build_local_head(x, status, SPAN_NONE, SPAN_NONE, &head);

	if (r == 0)
		r = http_head_add(head, HTTP_NAME_LOCATION, location);
	return deliver_local_head(x, r, head, SPAN_NONE);
}

enum exchange_step exchange_drop(struct exchange *x, enum close_reason reason)
{
	x->is_local = true;
	x->reason = reason;
	return exchange_deliver(x, &local_source);
}
