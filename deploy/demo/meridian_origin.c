/* SPDX-License-Identifier: Apache-2.0
 *
 * meridian-origin: a small origin for demos and drills, built on the edge's HTTP server. Every
 * response names the region and the server from the command line. With --database, it also serves
 * the paths of mock_database.h.
 *
 *  meridian-origin --listen 127.0.0.1:9000 --region eu-west --server origin-1
 */
#include <getopt.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock.h"
#include "core/log/log.h"
#include "core/process/process.h"
#include "deploy/demo/mock_database.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/listen/listener.h"

enum { MAX_BLOCKS = 1024, MAX_CONNS = 10000, HANDSHAKE_MS = 5000 };

struct demo_origin {
	const char *region, *server;
	struct mock_database database; /* off without a file */
	struct addr listen;
	struct loop *loop;
	struct process *process;
	struct slab *slab;
	struct listener *listener;
};

/* The request body is read and discarded before the response is sent. */
struct demo_request {
	struct responder *responder;
	struct demo_origin *origin;
	struct arena *arena;
	struct span path;
	enum http_method method;
	bool is_head, responded;
	uint64_t body_bytes;
	struct chain body;
};

/* Sets the status and headers, and writes the end of the response's line into `text`. */
static void demo_request_run(const struct demo_request *req, struct http_head *head, char *text,
			     size_t text_bytes)
{
	const struct demo_origin *origin = req->origin;
	struct mock_database_result result;
	int r = MOCK_DATABASE_OTHER_PATH;

	if (origin->database.file)
		r = mock_database_request(&origin->database, origin->region, req->method, req->path,
					  &result);
	if (r == MOCK_DATABASE_OTHER_PATH) {
		head->status = 200;
		snprintf(text, text_bytes, "body_bytes=%llu", (unsigned long long)req->body_bytes);
	} else if (r < 0) {
		head->status = 500;
		snprintf(text, text_bytes, "error=\"cannot use the --database file: %s\"",
			 err_text(r));
	} else {
		head->status = result.status;
		if (result.refused_read_only)
			http_head_add_other(head, SPAN_LIT("Meridian-Read-Only"), SPAN_LIT("true"));
		snprintf(text, text_bytes, "role=%s counter=%llu", result.role,
			 (unsigned long long)result.counter);
	}
}

/* Returns false without memory; nothing has been sent then. */
static bool demo_send_response(struct demo_request *req)
{
	struct block *block = slab_take(req->origin->slab);
	struct http_head head;
	char text[128];

	req->responded = true;
	if (!block || http_head_init(&head, req->arena) < 0) {
		if (block)
			block_unref(block);
		return false;
	}
	demo_request_run(req, &head, text, sizeof(text));
	head.version_major = head.version_minor = 1;
	int n = snprintf((char *)block->bytes, BLOCK_BYTES, "region=%s server=%s path=%.*s %s\n",
			 req->origin->region, req->origin->server,
			 (int)MIN(req->path.len, (size_t)1024), (const char *)req->path.at, text);
	block->len = (uint32_t)n;
	head.body = req->is_head ? HTTP_BODY_NONE : HTTP_BODY_LENGTH;
	head.body_length = block->len;
	head.has_length = true;
	head.reason = http_status_reason(head.status);
	http_head_add(&head, HTTP_NAME_CONTENT_TYPE, SPAN_LIT("text/plain"));
	chain_push_block(&req->body, block, 0, block->len);
	block_unref(block);
	req->responder->ops->send_head(req->responder, &head, req->is_head);
	if (req->is_head)
		chain_clear(&req->body);
	else
		req->responder->ops->send_body(req->responder, &req->body, true);
	return true;
}

static void demo_request_free(struct demo_request *req)
{
	chain_clear(&req->body);
	free(req);
}

static void on_demo_body(void *arg, struct chain *body, bool end)
{
	struct demo_request *req = arg;

	req->body_bytes += body->bytes;
	chain_clear(body);
	if (!end) {
		req->responder->ops->want_body(req->responder);
		return;
	}
	if (!req->responded && !demo_send_response(req)) {
		req->responder->ops->abort(req->responder, REASON_MEMORY);
		demo_request_free(req);
	}
}

static void on_demo_writable(void *arg)
{
	struct demo_request *req = arg;

	req->responder->ops->send_body(req->responder, &req->body, true);
}

static void on_demo_trailers(void *arg, const struct http_head *trailers)
{
	(void)arg, (void)trailers;
}

static void on_demo_error(void *arg, enum close_reason reason)
{
	struct demo_request *req = arg;
	struct http_head head;

	req->responded = true;
	if (http_head_init(&head, req->arena) == 0) {
		head.status = (uint16_t)reason_status(reason);
		head.reason = http_status_reason(head.status);
		head.body = HTTP_BODY_LENGTH;
		head.has_length = true;
		if (req->responder->ops->send_head(req->responder, &head, true) == 0)
			return;
	}
	req->responder->ops->abort(req->responder, REASON_MEMORY);
	demo_request_free(req);
}

static void on_demo_closed(void *arg, enum close_reason reason)
{
	(void)reason;
	demo_request_free(arg);
}

static void on_demo_sent(void *arg)
{
	demo_request_free(arg);
}

static const struct request_events demo_request_events = {
	.on_body = on_demo_body,
	.on_trailers = on_demo_trailers,
	.on_writable = on_demo_writable,
	.on_body_error = on_demo_error,
	.on_gone = on_demo_closed,
	.on_sent = on_demo_sent,
};

static void *demo_request_begin(void *arg, struct responder *responder, struct http_head *head,
				enum close_reason error, struct arena *arena,
				const struct request_events **ret_events)
{
	struct demo_request *req = calloc(1, sizeof(*req));

	if (!req)
		return NULL;
	req->responder = responder;
	req->origin = arg;
	req->arena = arena;
	req->path = head->path;
	req->method = head->method;
	req->is_head = head->method == HTTP_METHOD_HEAD;
	*ret_events = &demo_request_events;
	if (error != REASON_DONE)
		on_demo_error(req, error);
	else if (head->body != HTTP_BODY_NONE) {
		responder->ops->want_body(responder);
	} else if (!demo_send_response(req)) {
		free(req);
		return NULL; /* the HTTP server responds with 500 */
	}
	return req;
}

static void on_demo_drained(void *arg)
{
	struct demo_origin *origin = arg;

	loop_stop(origin->loop);
}

static void on_demo_stop(void *arg, bool at_once)
{
	struct demo_origin *origin = arg;

	if (at_once)
		loop_stop(origin->loop);
	else
		listener_drain(origin->listener);
}

static void ignore_signal(void *arg)
{
	(void)arg;
}

static int demo_serve(struct demo_origin *origin, struct sock_registry *socks,
		      struct metric_block *metrics)
{
	const struct process_handlers handlers = { on_demo_stop, ignore_signal, ignore_signal,
						   origin };
	const struct sock_request spec = { .purpose = "http",
					   .type = SOCK_TYPE_STREAM,
					   .addr = origin->listen };
	const struct exchange_factory factory = { demo_request_begin, origin, origin->slab,
						  origin->loop, metrics };
	const struct listener_conf conf = { .http1 = h1_server_default_limits,
					    .http2 = h2_default_limits,
					    .handshake_timeout_ms = HANDSHAKE_MS,
					    .max_conns = MAX_CONNS };
	struct addr bound;
	int fd;

	int r = sock_get(socks, &spec, &fd, &bound);
	if (r < 0) {
		sock_error_log(&spec, r);
		return r;
	}
	const struct listener_setup setup = { .name = "origin",
					      .fd = fd,
					      .maker = &factory,
					      .on_empty = on_demo_drained,
					      .on_empty_arg = origin };
	r = process_new(origin->loop, &handlers, &origin->process);
	if (r == 0)
		r = listener_open(&setup, &conf, &origin->listener);
	if (r == 0)
		r = loop_run(origin->loop);
	listener_close(origin->listener);
	process_free(origin->process);
	conn_end_lingering(origin->loop);
	return r;
}

static bool demo_parse_options(int argc, char **argv, struct demo_origin *origin)
{
	static const struct option known[] = { { "listen", required_argument, NULL, 'l' },
					       { "region", required_argument, NULL, 'r' },
					       { "server", required_argument, NULL, 's' },
					       { "database", required_argument, NULL, 'd' },
					       { "first-primary", required_argument, NULL, 'p' },
					       { 0 } };
	int c;

	while ((c = getopt_long(argc, argv, "", known, NULL)) != -1) {
		if (c == 'l' && !addr_parse(span_str(optarg), &origin->listen))
			return false;
		if (c == 'r')
			origin->region = optarg;
		if (c == 's')
			origin->server = optarg;
		if (c == 'd')
			origin->database.file = optarg;
		if (c == 'p')
			origin->database.first_primary = optarg;
		if (c == '?')
			return false;
	}
	if (optind != argc || !origin->listen.len || !origin->region || !origin->server)
		return false;
	if (!origin->database.file)
		return !origin->database.first_primary;
	return origin->database.first_primary &&
	       strlen(origin->region) <= MOCK_DATABASE_MAX_REGION_BYTES;
}

int main(int argc, char **argv)
{
	struct demo_origin origin = { 0 };
	struct sock_registry *socks = NULL;
	struct metric_block *metrics = NULL;

	bool wants_help =
		argc == 2 && (strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "--help") == 0);
	if (wants_help || !demo_parse_options(argc, argv, &origin)) {
		fputs("usage: meridian-origin --listen ADDRESS:PORT --region NAME --server NAME\n"
		      "                       [--database FILE --first-primary REGION]\n",
		      wants_help ? stdout : stderr);
		return wants_help ? 0 : PROCESS_EXIT_USAGE;
	}
	int r = loop_new("origin", &origin.loop);
	if (r == 0)
		r = slab_new(MAX_BLOCKS, &origin.slab);
	if (r == 0)
		r = sock_registry_new(&socks);
	if (r == 0)
		r = edge_metrics_new(&metrics);
	if (r == 0)
		r = demo_serve(&origin, socks, metrics);
	sock_registry_free(socks);
	metric_block_free(metrics);
	slab_free(origin.slab);
	loop_free(origin.loop);
	metrics_reset();
	return r < 0 ? PROCESS_EXIT_FAILED : PROCESS_EXIT_OK;
}
