/* SPDX-License-Identifier: Apache-2.0
 *
 * file_find: finds the static file for a request. It first tries without blocking, in the worker's
 * open file cache and the kernel's caches, and otherwise uses the thread pool.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/exchange/files/file_send.h"
#include "edge/http/path.h"
#include "edge/http/uri_escape.h"

static void release_file_send(void *arg)
{
	struct file_send *sending = arg;

	if (sending->errand)
		sending->errand->x = NULL;
	loop_timer_stop(&sending->retry);
	chain_clear(&sending->body);
	file_unref(sending->file);
}

int file_path_find(struct exchange *x, struct span *ret_path)
{
	x->file = ARENA_NEW(x->arena, struct file_send);
	if (!x->file)
		return err_new(-ENOBUFS);
	x->file->cleanup =
		(struct exchange_cleanup){ .release = release_file_send, .arg = x->file };
	exchange_add_cleanup(x, &x->file->cleanup);
	int r = path_normalize(x->request->path, x->arena, &x->file->path);
	*ret_path = x->file->path;
	return r < 0 ? err_pass(r) : 0;
}

/* ---- jobs ---- */

static void on_errand_mail(struct mail *mail, bool dropped)
{
	struct errand *base = CONTAINER_OF(mail, struct errand, mail);
	struct file_errand *errand = CONTAINER_OF(base, struct file_errand, errand);
	struct exchange *x = errand->x;

	if (x)
		x->file->errand = NULL;
	/* A timeout may have prepared a local response. */
	errand->done(errand, dropped || !x || x->own ? NULL : x);
}

int file_errand_send(struct exchange *x, struct file_errand *errand)
{
	MUST(!x->file->errand);
	errand->errand.mail.fn = on_errand_mail;
	errand->x = x;
	int r = errands_send(x->env->errands, &errand->errand);
	if (r == 0)
		x->file->errand = errand;
	return err_pass(r);
}

/* ---- the result ---- */

/* Without the trailing slash, the page's relative links would be wrong. */
static enum exchange_step slash_add(struct exchange *x)
{
	struct span path = uri_encode(x->file->path, URI_NAMES, x->arena),
		    query = x->request->query;
	const char *location = path.at ? arena_printf(x->arena, "%.*s/%s%.*s", SPAN_FMT(path),
						      query.len ? "?" : "", SPAN_FMT(query))
				       : NULL;

	if (location)
		return exchange_redirect(x, 301, span_str(location));
	return exchange_refuse(x, REASON_MEMORY);
}

/* `r` is the result of files_find(). */
static enum exchange_step outcome_take(struct exchange *x, int r, const struct files_found *found)
{
	bool proxied = x->route->conf->proxy.set;

	if (r < 0) {
		if (r == -EMFILE || r == -ENFILE)
			file_shelf_empty(x->env->shelf);
		LOG_WARN("files.open", kv_str("root", x->route->conf->files.root), kv_err(r));
		return exchange_refuse(x, REASON_FILE_FAILED);
	}
	switch ((enum files_outcome)r) {
	case FILES_FOUND:
		x->file->file = found->file;
		return exchange_deliver(x, &file_source);
	case FILES_SLASH:
		return slash_add(x);
	case FILES_NONE:
	case FILES_REFUSED:
		if (proxied)
			return STEP_NEXT;
		if (r == FILES_REFUSED)
			return exchange_refuse(x, REASON_FILE_REFUSED);
		return exchange_refuse_as(x, REASON_FILE_NONE, found->status);
	case FILES_LATER:
		break;
	}
	UNREACHABLE();
}

/* ---- in the thread pool ---- */

struct find_errand {
	struct file_errand base;
	struct exchange_world *world; /* a reference, which keeps the route alive */
	const struct files *files;
	int outcome;
	struct files_found found;
	size_t path_len;
	uint8_t path[];
};

static void find_run(struct errand *errand)
{
	struct find_errand *find = CONTAINER_OF(errand, struct find_errand, base.errand);

	find->outcome =
		files_find(find->files, span_of(find->path, find->path_len), NULL, &find->found);
}

static void find_done(struct file_errand *errand, struct exchange *x)
{
	struct find_errand *find = CONTAINER_OF(errand, struct find_errand, base);
	struct file *file = find->outcome == FILES_FOUND ? find->found.file : NULL;

	if (x && file)
		file_shelf_put(x->env->shelf, file);
	if (x)
		exchange_resume(x, outcome_take(x, find->outcome, &find->found));
	else
		file_unref(file);
	exchange_world_unref(find->world);
	free(find);
}

static int find_send(struct exchange *x)
{
	struct span path = x->file->name;
	struct find_errand *find = calloc(1, sizeof(*find) + path.len);

	if (!find)
		return err_new(-ENOMEM);
	find->base.errand.run = find_run;
	find->base.done = find_done;
	find->files = x->route->files;
	find->outcome = FILES_NONE; /* in case it never runs */
	find->path_len = path.len;
	memcpy(find->path, path.at, path.len);
	int r = file_errand_send(x, &find->base);
	if (r < 0) {
		free(find);
		return err_pass(r);
	}
	find->world = exchange_world_ref(x->world);
	return 0;
}

/* ---- the stage ---- */

static enum exchange_step other_method(struct exchange *x)
{
	if (x->route->conf->proxy.set)
		return STEP_NEXT;
	if (x->request->method == HTTP_METHOD_OPTIONS)
		return exchange_answer(x, 204, SPAN_NONE, SPAN_NONE);
	return exchange_refuse(x, REASON_METHOD_REFUSED);
}

/* The name stays empty if the path cannot name a file. Errors: -ENOBUFS. */
static int name_find(struct exchange *x)
{
	struct file_send *file = x->file;

	file->name = file->path;
	if (!x->to.target.at || !file->path.len)
		return 0;
	file->name = SPAN_NONE;
	int r = path_normalize(x->to.path, x->arena, &file->name);
	return r < 0 ? err_pass(r) : 0;
}

enum exchange_step step_file(struct exchange *x)
{
	struct files_found found = { .status = 404 };
	int r = FILES_NONE;

	if (x->request->method != HTTP_METHOD_GET && x->request->method != HTTP_METHOD_HEAD)
		return other_method(x);
	if (name_find(x) < 0)
		return exchange_refuse(x, REASON_MEMORY);
	if (x->file->name.len)
		r = files_find(x->route->files, x->file->name, x->env->shelf, &found);
	if (r != FILES_LATER)
		return outcome_take(x, r, &found);
	return find_send(x) < 0 ? exchange_refuse(x, REASON_MEMORY) : STEP_WAIT;
}
