/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_server_shared: what the connections of a listener share: limits, the cached Date, and a free
 * list of requests. Each keeps its first arena chunk, so a request allocates nothing in steady
 * state.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/ntlm_negotiate_detect.h"
#include "edge/http1/h1_server_priv.h"

enum {
	MAX_SPARE = 64,
	/* Bounds how long a client that keeps pipelining can postpone its retirement. */
	MAX_RETIRED_RESPONSES = 100,
};

const struct h1_server_limits h1_server_default_limits = {
	.max_line_bytes = 8192,
	.max_head_bytes = BLOCK_BYTES,
	.max_headers = HTTP_MAX_HEADERS,
	.head_timeout_ms = 10 * MS_PER_S,
	.body = { 30 * MS_PER_S, 0 },
	.idle_timeout_ms = 75 * MS_PER_S,
	.write = { 30 * MS_PER_S, 0 },
	.pressure_ms = 2 * MS_PER_S,
	.linger_ms = 2 * MS_PER_S,
	.drain_grace_ms = MS_PER_S,
};

void h1_servers_init(struct h1_servers *servers, const struct exchange_factory *factory,
		     const struct h1_server_limits *limits)
{
	*servers = (struct h1_servers){ .factory = factory, .limits = *limits };
	LIST_INIT(&servers->list);
	SLIST_INIT(&servers->spare);
}

static void h1_request_destroy(struct h1_request *request)
{
	arena_fini(&request->arena);
	OBJ_FREE(request);
}

void h1_servers_fini(struct h1_servers *servers)
{
	struct h1_request *request;

	MUST(servers->n == 0 && LIST_EMPTY(&servers->list));
	while ((request = SLIST_FIRST(&servers->spare))) {
		SLIST_REMOVE_HEAD(&servers->spare, spare);
		h1_request_destroy(request);
	}
	servers->n_spare = 0;
}

static struct h1_request *h1_request_alloc(struct h1_servers *servers)
{
	struct h1_request *request = SLIST_FIRST(&servers->spare);

	if (!request)
		return OBJ_NEW(struct h1_request, H1_REQUEST_KIND);
	SLIST_REMOVE_HEAD(&servers->spare, spare);
	servers->n_spare--;
	return request;
}

struct h1_request *h1_request_new(struct h1_server *server)
{
	struct h1_servers *servers = server->servers;
	struct h1_request *request = h1_request_alloc(servers);

	if (!request)
		return NULL;
	MUST(request->kind == H1_REQUEST_KIND);
	struct arena arena = request->arena; /* empty; perhaps with a chunk */
	memset(request, 0, offsetof(struct h1_request, in));
	request->kind = H1_REQUEST_KIND;
	request->server = server;
	request->responder.ops = &h1_responder_ops;
	request->task = (struct loop_task){ .fn = h1_server_run, .arg = request };
	request->read.until = request->write.until = request->check_at = MONO_NEVER;
	request->arena = arena;
	request->arena.max_bytes = HTTP_ARENA_BYTES;
	h1_in_init(&request->in, servers->factory->slab);
	h1_out_init(&request->out, servers->factory->slab);
	return request;
}

void h1_request_free(struct h1_request *request)
{
	struct h1_servers *servers = request->server->servers;

	MUST(!request->exchange);
	loop_undefer(servers->factory->loop, &request->task);
	h1_in_fini(&request->in);
	h1_out_fini(&request->out);
	arena_reset(&request->arena);
	request->server = NULL;
	if (servers->n_spare == MAX_SPARE) {
		h1_request_destroy(request);
		return;
	}
	SLIST_INSERT_HEAD(&servers->spare, request, spare);
	servers->n_spare++;
}

struct span h1_servers_date(struct h1_servers *servers)
{
	return http_date_now(&servers->date, loop_wall_s(servers->factory->loop));
}

enum close_reason h1_server_rejection(const struct h1_server *server, int outcome,
				      enum http_error_kind limit)
{
	const struct addr client = conn_remote_addr(server->conn);
	const struct h1_server_limits *limits = &server->servers->limits;
	const struct http_request_limits values = { limits->max_line_bytes, limits->max_head_bytes,
						    limits->max_headers };

	if (outcome == H1_URI_LONG || outcome == H1_HEAD_LARGE)
		http_error_log_request(
			&client, outcome == H1_URI_LONG ? HTTP_ERROR_LINE_BYTES : limit, values);
	return h1_outcome_reason((enum h1_outcome)outcome);
}

bool h1_retire(struct responder *responder)
{
	const struct h1_request *request = CONTAINER_OF(responder, struct h1_request, responder);
	struct h1_server *server = request->server;

	if (server->n_responses_left || server->servers->draining || !request->keep_alive ||
	    request->head_sent || span_ieq(request->head.upgrade, SPAN_LIT("websocket")))
		return false;
	server->n_responses_left = MAX_RETIRED_RESPONSES;
	return true;
}

/* Closing would fail a pipelined request that has arrived, or an NTLM handshake. */
bool h1s_retires_with(struct h1_server *server, const struct http_head *response)
{
	const struct h1_in *in = &server->request->in;

	if (server->n_responses_left <= 1)
		return server->n_responses_left;
	server->n_responses_left--;
	return !(h1_body_ended(&in->decoder) && h1_in_unread(in).len) &&
	       connection_auth_in_response(response) != CONNECTION_AUTH_CONTINUED;
}

void h1_servers_drain(struct h1_servers *servers)
{
	struct h1_server *server, *next;

	if (servers->draining)
		return;
	servers->draining = true;
	LIST_FOREACH_SAFE (server, &servers->list, link, next)
		h1_server_stop_idle(server);
}

void h1_servers_close(struct h1_servers *servers, enum close_reason reason)
{
	struct h1_server *server, *next;

	LIST_FOREACH_SAFE (server, &servers->list, link, next)
		h1_server_end(server, reason, false);
	MUST(servers->n == 0);
}
