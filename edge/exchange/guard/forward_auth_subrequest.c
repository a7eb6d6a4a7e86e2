/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth_subrequest: the response body is read and discarded, so that the connection can be
 * kept alive. A deferred task ends the subrequest, never one of the fetch's callbacks.
 */
#include "edge/exchange/guard/forward_auth_subrequest.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/sticky_hash_key.h"

#define AUTH_REQUEST_KIND OBJ_KIND('i', 'n', 'q', 'u')

enum { MAX_RESPONSE_BYTES = 64 * 1024 };

struct auth_request {
	uint32_t kind;
	struct worker_context *ctx;
	struct guard_request *req;
	guard_response_fn on_response;
	struct http_head request;
	struct fetch *fetch;              /* a reference */
	const struct http_head *response; /* in the fetch's arena; NULL: none */
	uint64_t response_bytes;
	struct loop_task task;
	struct loop_timer timer;
};

/* ---- fetch events ---- */

static void auth_end_soon(struct auth_request *auth, const struct http_head *response)
{
	auth->response = response;
	loop_defer_soon(auth->ctx->loop, &auth->task);
}

static void on_auth_head(void *arg, struct http_head *head, bool end)
{
	struct auth_request *auth = OBJ_CAST(struct auth_request, arg, AUTH_REQUEST_KIND);

	auth->response = head;
	if (end)
		auth_end_soon(auth, head);
	else
		fetch_want_body(auth->fetch);
}

static void on_auth_body(void *arg, struct chain *body, bool end)
{
	struct auth_request *auth = OBJ_CAST(struct auth_request, arg, AUTH_REQUEST_KIND);

	auth->response_bytes += body->bytes;
	chain_clear(body);
	if (end || auth->response_bytes > MAX_RESPONSE_BYTES)
		auth_end_soon(auth, auth->response);
}

static void on_auth_failed(void *arg, enum close_reason reason)
{
	(void)reason;
	auth_end_soon(OBJ_CAST(struct auth_request, arg, AUTH_REQUEST_KIND), NULL);
}

static const struct fetch_events auth_request_events = {
	.on_head = on_auth_head,
	.on_body = on_auth_body,
	.on_failed = on_auth_failed,
};

/* ---- completion ---- */

static void auth_complete(struct auth_request *auth, const struct http_head *response)
{
	struct guard_request *req = auth->req;
	enum guard_outcome outcome = auth->on_response(req, response);

	auth_request_stop(auth);
	guard_resume(req, outcome); /* this may free the exchange, and with it `auth` */
}

static void on_auth_task(void *arg)
{
	struct auth_request *auth = OBJ_CAST(struct auth_request, arg, AUTH_REQUEST_KIND);

	auth_complete(auth, auth->response);
}

static void on_auth_timeout(void *arg)
{
	auth_complete(OBJ_CAST(struct auth_request, arg, AUTH_REQUEST_KIND), NULL);
}

void auth_request_stop(struct auth_request *auth)
{
	loop_undefer(auth->ctx->loop, &auth->task);
	loop_timer_stop(&auth->timer);
	fetch_leave(TAKE(auth->fetch));
}

/* ---- the request ---- */

/* These headers would change the meaning of the subrequest. */
static void auth_drop_headers(struct http_head *head)
{
	static const enum http_name names[] = {
		HTTP_NAME_RANGE,         HTTP_NAME_IF_RANGE,          HTTP_NAME_IF_MATCH,
		HTTP_NAME_IF_NONE_MATCH, HTTP_NAME_IF_MODIFIED_SINCE, HTTP_NAME_IF_UNMODIFIED_SINCE,
		HTTP_NAME_CONTENT_TYPE,
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		http_head_remove(head, names[i]);
}

static int auth_set_header(struct http_head *head, struct span name, struct span value)
{
	http_head_remove_other(head, name);
	return err_pass(http_head_add_other(head, name, value));
}

static int auth_build_request(struct exchange *x, struct request_info *info,
			      const struct guard_subrequest *subrequest, struct http_head *ret_head)
{
	struct span target = subrequest->target;
	int r = forward_request(x->config->forward, x->request, &x->client, x->conn, x->arena,
				ret_head);

	if (r < 0)
		return err_pass(r);
	auth_drop_headers(ret_head);
	r = auth_set_header(ret_head, SPAN_LIT("X-Forwarded-Method"), x->request->method_text);
	if (r == 0)
		r = auth_set_header(ret_head, SPAN_LIT("X-Forwarded-Uri"), x->request->target);
	if (r == 0)
		r = header_rules_apply(subrequest->headers, info, ret_head);
	if (subrequest->authority.len)
		ret_head->authority = subrequest->authority;
	ret_head->method = HTTP_METHOD_GET;
	ret_head->method_text = http_method_text(HTTP_METHOD_GET);
	ret_head->target = target;
	ret_head->path = span_first(target, span_find(target, '?'));
	ret_head->query = span_from(target, MIN(ret_head->path.len + 1, target.len));
	ret_head->upgrade = SPAN_NONE;
	ret_head->expects_continue = false;
	ret_head->accepts_trailers = false;
	ret_head->body = HTTP_BODY_NONE;
	ret_head->has_length = false;
	ret_head->body_length = 0;
	return err_pass(r);
}

/* The configuration check guarantees that the pool exists. */
static uint32_t auth_find_pool(const struct worker_config *config, const char *name)
{
	uint32_t at = 0;

	while (strcmp(config->pools[at].conf->name, name) != 0) {
		at++;
		MUST(at < config->n_pools);
	}
	return at;
}

int auth_request_begin(struct exchange *x, struct guard_request *req,
		       const struct guard_subrequest *subrequest, struct auth_request **ret_auth)
{
	struct auth_request *auth = ARENA_NEW(x->arena, struct auth_request);

	if (!auth)
		return err_new(-ENOBUFS);
	*auth = (struct auth_request){ .kind = AUTH_REQUEST_KIND,
				       .ctx = x->ctx,
				       .req = req,
				       .on_response = subrequest->on_response,
				       .task = { .fn = on_auth_task, .arg = auth } };
	int r = auth_build_request(x, req->info, subrequest, &auth->request);
	if (r < 0)
		return err_pass(r);
	uint32_t pool = auth_find_pool(x->config, subrequest->pool);
	const struct fetch_setup setup = {
		.ctx = x->ctx,
		.config = x->config,
		.pool = pool,
		.pool_req = sticky_pool_request(x, pool),
		.request = &auth->request,
		.events = &auth_request_events,
		.subscriber = auth,
		.from = x->client.addr,
		.to = conn_info_local_addr(x->conn),
		.client = exchange_pin_client(x),
	};
	r = fetch_begin(&setup, &auth->fetch);
	if (r < 0)
		return err_pass(r);
	loop_timer_init(&auth->timer, x->ctx->loop, on_auth_timeout, auth);
	loop_timer_set(&auth->timer, mono_add_ms(loop_now(x->ctx->loop), subrequest->timeout_ms));
	*ret_auth = auth;
	return 0;
}
