/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_handler: routes a local or forwarded admin request to its handler, and responds.
 */
#include "core/admin/admin_priv.h"

#include <event2/keyvalq_struct.h>

#include "core/base/error.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"

enum { MAX_ANSWER_BYTES = 64 << 20 };

struct admin_page {
	TAILQ_ENTRY(admin_page) link;
	char *path, *help; /* owned */
	unsigned methods;
	bool is_shared;
	unsigned roles; /* of members that may make changes */
	admin_fn fn;
	void *arg;
};

struct admin_later {
	LIST_ENTRY(admin_later) link;
	struct admin_request request; /* what the response and the audit log need */
	char who[ADMIN_WHO_MAX];
	char target[];
};

static const char *method_name(unsigned method)
{
	return method == ADMIN_GET    ? "GET"
	       : method == ADMIN_POST ? "POST"
	       : method == ADMIN_PUT  ? "PUT"
				      : "DELETE";
}

/* ---- routes ---- */

static struct admin_page *page_find(struct admin *admin, struct span path)
{
	struct admin_page *page;

	TAILQ_FOREACH (page, &admin->pages, link) {
		if (span_eq(span_str(page->path), path))
			return page;
	}
	return NULL;
}

static void page_free(struct admin_page *page)
{
	free(page->path);
	free(page->help);
	free(page);
}

int admin_page(struct admin *admin, const char *path, unsigned methods, admin_fn fn, void *arg,
	       const char *help)
{
	MUST(admin->kind == ADMIN_KIND && path[0] == '/' && !page_find(admin, span_str(path)));
	struct admin_page *page = calloc(1, sizeof(*page));
	if (!page)
		return err_new(-ENOMEM);
	*page = (struct admin_page){
		.path = strdup(path),
		.help = strdup(help),
		.methods = methods,
		.fn = fn,
		.arg = arg,
	};
	if (!page->path || !page->help) {
		page_free(page);
		return err_new(-ENOMEM);
	}
	TAILQ_INSERT_TAIL(&admin->pages, page, link);
	return 0;
}

void admin_set_unhealthy(struct admin *admin, const char *text)
{
	char *copy = text ? strdup(text) : NULL;

	MUST(admin->kind == ADMIN_KIND);
	if (text && !copy)
		return; /* the previous state stays */
	free(admin->unhealthy);
	admin->unhealthy = copy;
}

void admin_share(struct admin *admin, const char *path, unsigned roles)
{
	struct admin_page *page = page_find(admin, span_str(path));

	MUST(page);
	page->is_shared = true;
	page->roles = roles;
}

void admin_set_relay(struct admin *admin, const struct admin_relay *relay)
{
	admin->relay = *relay;
}

/* ---- requests ---- */

void admin_fail(struct admin_request *request, int status, const char *text)
{
	CLEANUP(json_drop) json_t *json = json_object();

	buf_empty(request->out);
	if (json && json_set_span(json, "error", span_str(text)) == 0)
		json_into(request->out, json);
	buf_add_str(request->out, "\n");
	request->status = status;
	request->content_type = "application/json";
}

const char *admin_query(const struct admin_request *request, const char *name)
{
	return request->query ? evhttp_find_header(request->query, name) : NULL;
}

void admin_say(struct admin_request *request, json_t *json)
{
	if (!json) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	request->content_type = "application/json";
	json_into(request->out, json);
	json_decref(json);
}

/* Calls `fn`, then audits and sends the response, unless `fn` has deferred it. */
static void run(const struct admin_request *asked, admin_fn fn, void *arg)
{
	struct admin_request request = *asked;
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, MAX_ANSWER_BYTES);
	request.out = &out;
	request.status = 200;
	fn(&request, arg);
	if (request.later)
		return;
	if (out.failed)
		admin_fail(&request, 500,
			   "the response is too large, or the member is out of memory");
	if (request.method != ADMIN_GET && request.caller.may_change && !request.is_routine)
		audit_add(request.admin->audit,
			  &(struct audit_entry){ .at_s = loop_wall_s(request.admin->loop),
						 .who = request.caller.who,
						 .method = method_name(request.method),
						 .target = request.target,
						 .status = request.status });
	request.reply(&request, request.reply_arg);
}

/* Refusals go to the rate-limited log. In the audit log, any client could fill the disk. */
static void forbid(struct admin_request *request, const char *why)
{
	LOG_WARN("admin.refused", kv_str("who", request->caller.who),
		 kv_str("method", method_name(request->method)),
		 kv_span("path",
			 span_first(span_str(request->target), strcspn(request->target, "?"))));
	admin_fail(request, 403, why);
}

static void serve_refusal(struct admin_request *request, void *why)
{
	forbid(request, *(const char **)why);
}

void admin_refuse(const struct admin_request *asked, const char *why)
{
	run(asked, serve_refusal, &why);
}

static void page_serve(const struct admin_page *page, struct admin_request *request)
{
	static const char not_shared[] = "this request cannot be forwarded between members; "
					 "connect to that member's own admin endpoint";
	static const char not_by_role[] =
		"the connected member's role may not make this change; connect to a GTM for "
		"steering, drains and drills, or to an edge for purges";

	if (!page)
		admin_fail(request, 404, "no such route; GET / lists the routes");
	else if (!(page->methods & request->method))
		admin_fail(request, 405,
			   "method not allowed; GET / lists the routes and their methods");
	else if (request->caller.roles && !page->is_shared)
		forbid(request, not_shared);
	else if (request->method != ADMIN_GET && !request->caller.may_change)
		forbid(request, not_by_role);
	else
		page->fn(request, page->arg);
}

static void route(struct admin_request *request, void *arg)
{
	struct admin *admin = OBJ_CAST(struct admin, arg, ADMIN_KIND);
	size_t path_len = strcspn(request->target, "?");
	const struct admin_page *page = page_find(admin, span_of(request->target, path_len));
	struct evkeyvalq pairs = { 0 };

	request->admin = admin;
	if (request->caller.roles && !(page && (page->roles & request->caller.roles)))
		request->caller.may_change = false;
	if (request->target[path_len] &&
	    evhttp_parse_query_str(request->target + path_len + 1, &pairs) < 0) {
		admin_fail(request, 400, "the query string is malformed");
		return;
	}
	request->query = &pairs;
	const char *at = request->http && admin->relay.take ? admin_query(request, "at") : NULL;
	if (!at || !admin->relay.take(request, at, admin->relay.arg))
		page_serve(page, request);
	request->query = NULL;
	evhttp_clear_headers(&pairs);
}

void admin_serve(struct admin *admin, const struct admin_request *asked)
{
	run(asked, route, admin);
}

struct admin_later *admin_later(struct admin_request *request)
{
	size_t target_size = strlen(request->target) + 1;
	struct admin_later *later = calloc(1, sizeof(*later) + target_size);

	if (!later)
		return NULL;
	memcpy(later->target, request->target, target_size);
	memcpy(later->who, request->caller.who, strnlen(request->caller.who, ADMIN_WHO_MAX - 1));
	later->request = (struct admin_request){
		.caller = { .who = later->who, .may_change = request->caller.may_change },
		.target = later->target,
		.method = request->method,
		.is_routine = request->is_routine,
		.admin = request->admin,
		.reply = request->reply,
		.reply_arg = request->reply_arg,
	};
	LIST_INSERT_HEAD(&request->admin->laters, later, link);
	request->later = later;
	return later;
}

void admin_answer(struct admin_later *later, admin_fn fn, void *arg)
{
	LIST_REMOVE(later, link);
	run(&later->request, fn, arg);
	free(later);
}

/* ---- built-in routes ---- */

static void serve_metrics(struct admin_request *request, void *arg)
{
	const char *accept = admin_header(request, "Accept");

	(void)arg;
	if (accept && strstr(accept, "application/openmetrics-text")) {
		metrics_render_open(request->out);
		request->content_type =
			"application/openmetrics-text; version=1.0.0; charset=utf-8";
		return;
	}
	metrics_render(request->out);
	request->content_type = "text/plain; version=0.0.4; charset=utf-8";
}

static void serve_health(struct admin_request *request, void *arg)
{
	const struct admin *admin = OBJ_CAST(struct admin, arg, ADMIN_KIND);

	buf_printf(request->out, "%s\n", admin->unhealthy ? admin->unhealthy : "ok");
	request->status = admin->unhealthy ? 503 : 200;
}

static void serve_index(struct admin_request *request, void *arg)
{
	const struct admin *admin = OBJ_CAST(struct admin, arg, ADMIN_KIND);
	const struct admin_page *page;

	TAILQ_FOREACH (page, &admin->pages, link) {
		for (unsigned method = ADMIN_GET; method <= ADMIN_DELETE; method <<= 1) {
			if ((page->methods & method) && page->help[0])
				buf_printf(request->out, "%-6s %-24s %s\n", method_name(method),
					   page->path, page->help);
		}
	}
}

static void serve_audit(struct admin_request *request, void *arg)
{
	const struct admin *admin = OBJ_CAST(struct admin, arg, ADMIN_KIND);

	if (!request->caller.may_change)
		admin_fail(request, 403,
			   "reading the audit log needs the unix socket, the token or a client "
			   "certificate");
	else if (!admin->conf.audit_log)
		admin_fail(request, 404,
			   "admin.audit_log is not set; look for admin.change events in the log");
	else
		admin_say(request, json_pack("{s:o}", "changes", audit_latest(admin->audit)));
}

static void serve_end(struct admin_request *request, void *arg)
{
	(void)arg;
	admin_fail(request, 503, "the member is shutting down");
}

int admin_pages_open(struct admin *admin)
{
	TAILQ_INIT(&admin->pages);
	LIST_INIT(&admin->laters);
	int r = admin_page(admin, "/", ADMIN_GET, serve_index, admin, "this list");

	if (r == 0)
		r = admin_page(admin, "/healthz", ADMIN_GET, serve_health, admin,
			       "health check: 200, or 503 while an edge is draining");
	if (r == 0)
		r = admin_page(admin, "/metrics", ADMIN_GET, serve_metrics, NULL,
			       "Prometheus metrics");
	if (r == 0)
		r = admin_page(admin, "/audit", ADMIN_GET, serve_audit, admin,
			       "the latest entries of the audit log");
	return err_pass(r);
}

void admin_pages_close(struct admin *admin)
{
	struct admin_page *page, *next_page;
	struct admin_later *later, *next_later;

	if (admin->relay.take)
		admin->relay.on_close(admin->relay.arg);
	LIST_FOREACH_SAFE (later, &admin->laters, link, next_later)
		admin_answer(later, serve_end, NULL);
	TAILQ_FOREACH_SAFE (page, &admin->pages, link, next_page)
		page_free(page);
	free(admin->unhealthy);
}
