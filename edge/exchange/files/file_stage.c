/* SPDX-License-Identifier: Apache-2.0
 *
 * file_stage: finds the static file for a request. It first tries without blocking, in the worker's
 * open file cache and the kernel's caches, and otherwise uses the thread pool.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/exchange/files/file_send.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"

static void release_file_send(void *arg)
{
	struct file_send *sender = arg;

	if (sender->job)
		sender->job->x = NULL;
	loop_timer_stop(&sender->retry);
	if (sender->loop)
		loop_undefer(sender->loop, &sender->first_chunk);
	chain_clear(&sender->body);
	file_unref(sender->file);
}

int file_stage_begin(struct exchange *x, struct span path)
{
	x->file = ARENA_NEW(x->arena, struct file_send);
	if (!x->file)
		return err_new(-ENOBUFS);
	x->file->cleanup =
		(struct exchange_cleanup){ .release = release_file_send, .arg = x->file };
	exchange_add_cleanup(x, &x->file->cleanup);
	x->file->path = path;
	return 0;
}

/* ---- jobs ---- */

static void on_file_job_mail(struct mail *mail, bool dropped)
{
	struct job *base = CONTAINER_OF(mail, struct job, mail);
	struct file_job *job = CONTAINER_OF(base, struct file_job, job);
	struct exchange *x = job->x;

	if (x)
		x->file->job = NULL;
	/* A timeout may have prepared a local response. */
	job->done(job, dropped || !x || x->is_local ? NULL : x);
}

int file_job_submit(struct exchange *x, struct file_job *job)
{
	MUST(!x->file->job);
	job->job.mail.fn = on_file_job_mail;
	job->x = x;
	int r = thread_pool_submit(x->ctx->disk_pool, &job->job);
	if (r == 0)
		x->file->job = job;
	return err_pass(r);
}

/* ---- the result ---- */

/* Without the trailing slash, the page's relative links would be wrong. */
static enum exchange_step redirect_to_directory(struct exchange *x)
{
	struct span path = uri_encode(x->file->path, URI_FILE_PATH, x->arena),
		    query = x->request->query;
	const char *location = path.at ? arena_printf(x->arena, "%.*s/%s%.*s", SPAN_FMT(path),
						      query.len ? "?" : "", SPAN_FMT(query))
				       : NULL;

	if (location)
		return exchange_redirect(x, 301, span_str(location));
	return exchange_refuse(x, REASON_MEMORY);
}

/* Selects the route for another path, as if the client had asked for it. Returns REASON_DONE, or
 * why it cannot serve the file. Guards do not run again, so the request must have passed them. */
static enum close_reason select_file_route(struct exchange *x, struct span path)
{
	struct match_request request = exchange_match_request(x);
	struct http_head head = *x->request;
	struct request_captures captures;
	const struct route *route;
	struct request_info info;

	head.path = uri_encode(path, URI_FILE_PATH, x->arena);
	request.head = &head;
	request.path = path;
	request.is_decoded = true;
	int r = head.path.at ? route_find(&x->service->routes, &request, &route, &captures)
			     : -ENOBUFS;
	metric_add(x->ctx->metrics, EDGE_METRIC_REGEX_LIMITS, request.n_limits);
	if (r != ROUTE_FOUND)
		return r < 0 ? REASON_MEMORY : REASON_NO_ROUTE;
	if (!route->files || request.n_limits || !route_has_guards_of(x->route->conf, route->conf))
		return REASON_FILE_REFUSED;
	if (!captures_encode(&captures, x->arena))
		return REASON_MEMORY;
	x->split_is_new &= route == x->route; /* the cookie's name is the route's */
	x->route = route;
	exchange_timeouts_apply(x);
	x->captures = captures;
	x->file->path = path;
	x->url = (struct url_target){ 0 };
	exchange_info(x, &info);
	info.request = &head;
	r = route->rewrite ? rewrite_target(route->rewrite, &head, &info, x->arena, &x->url)
			   : REWRITE_DONE;
	return r == REWRITE_DONE ? REASON_DONE : r < 0 ? REASON_MEMORY : REASON_FILE_REFUSED;
}

static enum exchange_step reroute_file(struct exchange *x, const char *path)
{
	enum close_reason reason = path ? select_file_route(x, span_str(path)) : REASON_MEMORY;

	x->file->is_rerouted = true;
	return reason == REASON_DONE ? STEP_AGAIN : exchange_refuse(x, reason);
}

/* `r` is the result of files_find(). */
static enum exchange_step on_file_result(struct exchange *x, int r, const struct files_found *found)
{
	const struct files_conf *conf = &x->route->conf->files;
	bool is_first = !x->file->is_rerouted;

	if (r < 0) {
		if (r == -EMFILE || r == -ENFILE)
			file_cache_clear(x->ctx->open_files);
		LOG_WARN("files.open", kv_str("root", conf->root), kv_err(r));
		return exchange_refuse(x, REASON_FILE_FAILED);
	}
	switch ((enum files_outcome)r) {
	case FILES_FOUND:
		if (is_first && found->index && conf->reroute_index &&
		    span_ends(x->file->path, SPAN_LIT("/"))) {
			file_unref(found->file);
			return reroute_file(x, arena_printf(x->arena, "%.*s%s",
							    SPAN_FMT(x->file->path), found->index));
		}
		x->file->file = found->file;
		return exchange_deliver(x, &file_response_source);
	case FILES_ADD_SLASH:
		return redirect_to_directory(x);
	case FILES_NOT_FOUND:
	case FILES_FORBIDDEN:
		if (is_first && x->route->conf->proxy.set)
			return STEP_NEXT;
		if (is_first && conf->fallback && r == FILES_NOT_FOUND)
			return reroute_file(x, conf->fallback);
		if (r == FILES_FORBIDDEN)
			return exchange_refuse(x, REASON_FILE_REFUSED);
		return exchange_refuse_as(x, REASON_FILE_NONE, found->status);
	case FILES_WOULD_BLOCK:
		break;
	}
	UNREACHABLE();
}

/* ---- in the thread pool ---- */

struct file_find_job {
	struct file_job base;
	struct worker_config *config; /* a reference, which keeps the route alive */
	const struct document_root *files;
	int outcome;
	struct files_found found;
	size_t path_len;
	uint8_t path[];
};

static void file_find_run(struct job *job)
{
	struct file_find_job *find = CONTAINER_OF(job, struct file_find_job, base.job);

	find->outcome =
		files_find(find->files, span_of(find->path, find->path_len), NULL, &find->found);
}

static void file_find_done(struct file_job *job, struct exchange *x)
{
	struct file_find_job *find = CONTAINER_OF(job, struct file_find_job, base);
	struct file *file = find->outcome == FILES_FOUND ? find->found.file : NULL;

	if (x && file)
		file_cache_put(x->ctx->open_files, file);
	if (x)
		exchange_resume(x, on_file_result(x, find->outcome, &find->found));
	else
		file_unref(file);
	worker_config_unref(find->config);
	free(find);
}

static int file_find_submit(struct exchange *x)
{
	struct span path = x->file->name;
	struct file_find_job *find = calloc(1, sizeof(*find) + path.len);

	if (!find)
		return err_new(-ENOMEM);
	find->base.job.run = file_find_run;
	find->base.done = file_find_done;
	find->files = x->route->files;
	find->outcome = FILES_NOT_FOUND; /* in case it never runs */
	find->path_len = path.len;
	if (path.len)
		memcpy(find->path, path.at, path.len);
	int r = file_job_submit(x, &find->base);
	if (r < 0) {
		free(find);
		return err_pass(r);
	}
	find->config = worker_config_ref(x->config);
	return 0;
}

/* ---- the stage ---- */

static enum exchange_step file_other_method(struct exchange *x)
{
	if (x->route->conf->proxy.set)
		return STEP_NEXT;
	if (x->request->method == HTTP_METHOD_OPTIONS)
		return exchange_respond(x, 204, SPAN_NONE, SPAN_NONE);
	return exchange_refuse(x, REASON_METHOD_REFUSED);
}

/* The name stays empty if the path cannot name a file. Errors: -ENOBUFS. */
static int file_resolve_name(struct exchange *x)
{
	struct file_send *file = x->file;

	file->name = file->path;
	if (!x->url.target.at || !file->path.len)
		return 0;
	file->name = SPAN_NONE;
	int r = path_normalize(x->url.path, x->arena, &file->name);
	return r < 0 ? err_pass(r) : 0;
}

enum exchange_step step_file(struct exchange *x)
{
	struct files_found found;

	if (x->request->method != HTTP_METHOD_GET && x->request->method != HTTP_METHOD_HEAD)
		return file_other_method(x);
	if (file_resolve_name(x) < 0)
		return exchange_refuse(x, REASON_MEMORY);
	int r = files_find(x->route->files, x->file->name, x->ctx->open_files, &found);
	if (r != FILES_WOULD_BLOCK)
		return on_file_result(x, r, &found);
	return file_find_submit(x) < 0 ? exchange_refuse(x, REASON_MEMORY) : STEP_WAIT;
}
