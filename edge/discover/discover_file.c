/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_file: reads servers from a file, or from all files of a directory, once writes have
 * settled. Each file keeps its last valid list, so that one invalid file blocks no other.
 */
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/event/file_watch.h"
#include "core/event/file_writer.h"
#include "core/event/thread_pool.h"
#include "edge/discover/discover_source.h"

#define FILE_KIND OBJ_KIND('d', 'f', 'i', 'l')

enum { REASON_BYTES = DISCOVER_FILE_ERROR_BYTES };

struct list_file {
	char *path; /* owned */
	struct file_writer_state state;
	bool is_partial;   /* it was being written, so it was not used */
	struct conf *conf; /* owned; holds `list`. NULL: the file was never valid */
	const struct origin_list_conf *list;
};

struct list_files {
	struct list_file *at; /* owned; sorted by name */
	size_t n;
};

struct file_source {
	uint32_t kind;
	struct discover *discover;
	const char *path;
	struct file_watch *watch;
	struct list_files files;
	struct file_stamps age;
	bool has_published;
	struct thread_pool *readers;
	struct list_read_job *job; /* NULL: none is in flight */
};

/* Reads and parses the files that have changed. */
struct list_read_job {
	struct job work;
	struct file_source *source; /* loop thread only; NULL: it has stopped */
	struct list_files before, files;
	bool has_servers;
	int r;
	char reason[REASON_BYTES];
};

static void list_files_fini(struct list_files *files)
{
	for (size_t i = 0; i < files->n; i++) {
		free(files->at[i].path);
		conf_free(files->at[i].conf);
	}
	free(files->at);
	*files = (struct list_files){ .n = 0 };
}

/* Skips the temporary files of editors and of atomic renames. */
static bool is_list_file(struct span name)
{
	return span_ends(name, SPAN_LIT(".yaml")) || span_ends(name, SPAN_LIT(".yml")) ||
	       span_ends(name, SPAN_LIT(".json"));
}

static int list_file_add(struct list_files *files, const char *dir, const char *name)
{
	struct list_file *listed = &files->at[files->n];

	if (asprintf(&listed->path, "%s%s%s", dir, name[0] ? "/" : "", name) < 0) {
		listed->path = NULL;
		return err_new(-ENOMEM);
	}
	listed->state = file_writer_state(listed->path);
	files->n++;
	return disk_call_hung() ? err_new(-DISK_EHUNG) : 0;
}

static int scan_list_dir(const char *path, struct list_files *ret_files)
{
	CLEANUP(buf_fini) struct buf names;
	struct span name;

	buf_init(&names, SIZE_MAX);
	int r = disk_list(path, &names);
	if (r < 0)
		return err_pass(r);
	ret_files->at = calloc(names.len / sizeof(".yml") + 1, sizeof(*ret_files->at));
	r = ret_files->at ? 0 : err_new(-ENOMEM);
	for (struct span rest = buf_span(&names); r == 0 && span_cut(&rest, '\0', &name);) {
		if (is_list_file(name))
			r = list_file_add(ret_files, path, (const char *)name.at);
	}
	return err_pass(r);
}

static int find_list_files(const char *path, struct list_files *ret_files)
{
	struct stat st;
	int r = disk_stat(path, &st);

	if (r < 0)
		return err_pass(r);
	if (S_ISDIR(st.st_mode))
		return err_pass(scan_list_dir(path, ret_files));
	ret_files->at = calloc(1, sizeof(*ret_files->at));
	return ret_files->at ? err_pass(list_file_add(ret_files, path, "")) : err_new(-ENOMEM);
}

static uint64_t list_files_hash(const struct list_files *files)
{
	uint64_t hash = files->n + 1; /* 0 means never read */

	for (size_t i = 0; i < files->n; i++)
		hash = hash_fixed(span_str(files->at[i].path), hash ^ files->at[i].state.stamp);
	return hash;
}

/* ---- parsing ---- */

static void format_list_error(const struct conf *conf, char *ret_reason)
{
	const struct conf_error *error = conf_error_at(conf, 0);
	char more[32] = "";

	if (conf_n_errors(conf) > 1)
		snprintf(more, sizeof(more), " (and %zu more)", conf_n_errors(conf) - 1);
	snprintf(ret_reason, REASON_BYTES, "%s:%u:%u: %.380s%s", error->file, error->line,
		 error->column, error->text, more);
}

static void keep_previous(struct list_file *file, struct list_file *before)
{
	if (!before || !before->conf)
		return;
	file->list = before->list;
	file->conf = TAKE(before->conf);
	file->state.stamp = 0; /* the next change reads it again, and names it again */
}

/* `before` is the file's previous state. Its list stays in use if the file is now invalid or
 * partial. A pool without servers takes even a partial file. */
static int list_file_read(struct list_file *file, struct list_file *before, bool has_servers,
			  char *ret_reason)
{
	struct stat st;
	struct conf *conf;
	void *list;

	if (before && before->state.stamp == file->state.stamp && before->conf) {
		file->list = before->list;
		file->conf = TAKE(before->conf);
		return 0;
	}
	if (stat(file->path, &st) == 0 && !S_ISREG(st.st_mode)) { /* a pipe would block */
		snprintf(ret_reason, REASON_BYTES, "%s: not a regular file", file->path);
		keep_previous(file, before);
		return 0;
	}
	int r = conf_read_file(file->path, &origin_list_section, &conf, &list);
	if (r < 0)
		return err_pass(r);
	file->is_partial = has_servers && !file_writer_was_idle(file->path, file->state);
	if (!file->is_partial && conf_n_errors(conf) == 0) {
		file->conf = conf;
		file->list = list;
		return 0;
	}
	if (!file->is_partial)
		format_list_error(conf, ret_reason);
	conf_free(conf);
	keep_previous(file, before);
	return 0;
}

/* `files` is sorted and is searched in order, so the search resumes at *from. */
static struct list_file *find_previous_file(const struct list_files *files, const char *path,
					    size_t *from)
{
	while (*from < files->n && strcmp(files->at[*from].path, path) < 0)
		(*from)++;
	bool found = *from < files->n && strcmp(files->at[*from].path, path) == 0;
	return found ? &files->at[*from] : NULL;
}

static void list_files_read(struct job *work)
{
	struct list_read_job *job = CONTAINER_OF(work, struct list_read_job, work);
	size_t from = 0;

	for (size_t i = 0; job->r == 0 && i < job->files.n; i++) {
		struct list_file *file = &job->files.at[i];

		job->r = list_file_read(file, find_previous_file(&job->before, file->path, &from),
					job->has_servers, job->reason);
	}
}

void discover_file_check(const char *path, char *ret_error)
{
	struct list_files files = { .n = 0 };
	int r = find_list_files(path, &files);

	ret_error[0] = '\0';
	for (size_t i = 0; r == 0 && !ret_error[0] && i < files.n; i++)
		r = list_file_read(&files.at[i], NULL, false, ret_error);
	if (r < 0)
		snprintf(ret_error, REASON_BYTES, "%s: %s", path, err_text(r));
	list_files_fini(&files);
}

/* The servers of all files, in order. NULL: out of memory. */
static struct origin_conf *servers_join(const struct list_files *files, size_t *ret_n)
{
	size_t n = 0;

	for (size_t i = 0; i < files->n; i++)
		n += files->at[i].conf ? files->at[i].list->n_origins : 0;
	struct origin_conf *servers = calloc(n + 1, sizeof(*servers));
	*ret_n = 0;
	for (size_t i = 0; servers && i < files->n; i++) {
		for (size_t k = 0; files->at[i].conf && k < files->at[i].list->n_origins; k++)
			servers[(*ret_n)++] = files->at[i].list->origins[k];
	}
	return servers;
}

/* A file that is invalid or partial on the first read may have contributed to the inherited list.
 */
static bool lacks_known_servers(const struct file_source *source)
{
	size_t n_known;

	discover_servers(source->discover, &n_known);
	for (size_t i = 0; i < source->files.n; i++) {
		if (!source->files.at[i].conf)
			return n_known > 0 && !source->has_published;
	}
	return false;
}

static void publish_files(struct file_source *source, const char *reason)
{
	size_t n;
	CLEANUP(free_drop) struct origin_conf *servers = servers_join(&source->files, &n);

	if (!servers) {
		discover_fail(source->discover, "%s", err_text(-ENOMEM));
		return;
	}
	if (lacks_known_servers(source)) {
		discover_fail(source->discover, "%s",
			      reason[0] ? reason : "a file is still being written");
		return;
	}
	discover_publish_answer(
		source->discover,
		&(struct discover_answer){ .servers = servers, .n = n, .error = reason });
	source->has_published = true;
}

/* ---- watching ---- */

static void apply_read_job(struct file_source *source, struct list_read_job *job)
{
	struct list_files *result = job->r < 0 ? &job->before : &job->files;

	source->files = *result;
	*result = (struct list_files){ .n = 0 };
	if (job->r < 0) {
		discover_fail(source->discover, "%s", err_text(job->r));
		return; /* the stamp is not recorded, so the next poll retries */
	}
	source->age.loaded = source->age.seen;
	for (size_t i = 0; i < source->files.n; i++) {
		if (source->files.at[i].is_partial && !source->files.at[i].state.is_open)
			source->age.loaded = 0;
	}
	publish_files(source, job->reason);
}

static void on_lists_read(struct mail *mail, bool dropped)
{
	struct list_read_job *job = CONTAINER_OF(mail, struct list_read_job, work.mail);

	if (job->source)
		job->source->job = NULL;
	if (job->source && !dropped)
		apply_read_job(job->source, job);
	list_files_fini(&job->before);
	list_files_fini(&job->files);
	free(job);
}

/* `files` is moved. If memory runs out, the next poll retries. */
static void start_read_job(struct file_source *source, struct list_files *files)
{
	struct list_read_job *job = malloc(sizeof(*job));
	size_t n_known;

	if (!job)
		return;
	discover_servers(source->discover, &n_known);
	*job = (struct list_read_job){ .work = { .run = list_files_read,
						 .mail = { .fn = on_lists_read } },
				       .source = source,
				       .before = source->files,
				       .files = *files,
				       .has_servers = n_known > 0 };
	source->files = *files = (struct list_files){ .n = 0 };
	source->job = job;
	if (source->readers && thread_pool_submit(source->readers, &job->work) == 0)
		return;
	list_files_read(&job->work);
	on_lists_read(&job->work.mail, false);
}

static bool on_list_poll(void *arg)
{
	struct file_source *source = OBJ_CAST(struct file_source, arg, FILE_KIND);
	struct list_files files = { .n = 0 };

	if (source->job)
		return true;
	file_watch_path(source->watch, source->path); /* first, so that no change is missed */
	int r = find_list_files(source->path, &files);
	if (r < 0) {
		list_files_fini(&files);
		source->age.loaded = 0;
		discover_fail(source->discover, "%s: %s", source->path, err_text(r));
		return false;
	}
	enum file_change news = file_change_of(&source->age, list_files_hash(&files));
	if (news == FILE_CHANGED)
		start_read_job(source, &files);
	list_files_fini(&files);
	return news == FILE_CHANGING;
}

static void file_source_stop(void *arg)
{
	struct file_source *source = OBJ_CAST(struct file_source, arg, FILE_KIND);

	if (source->job)
		source->job->source = NULL;
	file_watch_free(source->watch);
	list_files_fini(&source->files);
	OBJ_FREE(source);
}

static int file_source_start(struct discover *discover, const struct discover_setup *setup,
			     void **ret_source)
{
	struct file_source *source = OBJ_NEW(struct file_source, FILE_KIND);

	if (!source)
		return err_new(-ENOMEM);
	source->discover = discover;
	source->path = setup->conf->file;
	int r = file_watch_new(setup->loop, on_list_poll, source, &source->watch);
	if (r < 0) {
		OBJ_FREE(source);
		return err_pass(r);
	}
	/* A new pool needs its servers before its first request, so that read is not deferred. */
	source->readers = setup->known ? setup->readers : NULL;
	on_list_poll(source);
	source->readers = setup->readers;
	*ret_source = source;
	return 0;
}

const struct discover_kind discover_file = {
	.name = "file",
	.overlap = DISCOVER_OVERLAP_HEALTHY,
	.start = file_source_start,
	.stop = file_source_stop,
};
