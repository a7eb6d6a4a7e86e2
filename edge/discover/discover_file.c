/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_file: reads servers from a file, or from all files of a directory, once writes have
 * settled. Each file keeps its last valid list, so that one invalid file blocks no other.
 */
#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/event/file_watch.h"
#include "core/event/thread_pool.h"
#include "edge/discover/discover_source.h"

#define FILE_KIND OBJ_KIND('d', 'f', 'i', 'l')

enum { REASON_BYTES = DISCOVER_FILE_ERROR_BYTES };

struct listed {
	char *path; /* owned */
	uint64_t stamp;
	struct conf *conf; /* owned; holds `list`. NULL: the file was never valid */
	const struct origin_list_conf *list;
};

struct files {
	struct listed *at; /* owned; sorted by name */
	size_t n;
};

struct file_source {
	uint32_t kind;
	struct discover *discover;
	const char *path;
	struct file_watch *watch;
	struct files files;
	struct file_age age;
	bool told;
	struct errands *readers;
	struct read_job *job; /* NULL: none is in flight */
};

/* Reads and parses the files that have changed. */
struct read_job {
	struct errand errand;
	struct file_source *source; /* loop thread only; NULL: it has stopped */
	struct files before, files;
	int r;
	char reason[REASON_BYTES];
};

static void files_fini(struct files *files)
{
	for (size_t i = 0; i < files->n; i++) {
		free(files->at[i].path);
		conf_free(files->at[i].conf);
	}
	free(files->at);
	*files = (struct files){ .n = 0 };
}

/* Skips the temporary files of editors and of atomic renames. */
static int is_list(const struct dirent *file)
{
	struct span name = span_str(file->d_name);

	return file->d_name[0] != '.' &&
	       (span_ends(name, SPAN_LIT(".yaml")) || span_ends(name, SPAN_LIT(".yml")) ||
		span_ends(name, SPAN_LIT(".json")));
}

static int file_add(struct files *files, const char *folder, const char *name)
{
	struct listed *listed = &files->at[files->n];

	if (asprintf(&listed->path, "%s%s%s", folder, name[0] ? "/" : "", name) < 0) {
		listed->path = NULL;
		return err_new(-ENOMEM);
	}
	listed->stamp = hash_file_stamp(listed->path, 0);
	files->n++;
	return 0;
}

static int name_order(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

static int folder_list(const char *path, struct files *ret_files)
{
	struct dirent **names = NULL;
	int n = scandir(path, &names, is_list, name_order);

	if (n < 0)
		return err_new(-errno);
	ret_files->at = calloc((size_t)n + 1, sizeof(*ret_files->at));
	int r = ret_files->at ? 0 : err_new(-ENOMEM);
	for (int i = 0; i < n; i++) {
		if (r == 0)
			r = file_add(ret_files, path, names[i]->d_name);
		free(names[i]);
	}
	free(names);
	return err_pass(r);
}

static int files_list(const char *path, struct files *ret_files)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return err_new(-errno);
	if (S_ISDIR(st.st_mode))
		return err_pass(folder_list(path, ret_files));
	ret_files->at = calloc(1, sizeof(*ret_files->at));
	return ret_files->at ? err_pass(file_add(ret_files, path, "")) : err_new(-ENOMEM);
}

static uint64_t files_stamp(const struct files *files)
{
	uint64_t stamp = files->n + 1; /* 0 means never read */

	for (size_t i = 0; i < files->n; i++)
		stamp = hash_fixed(span_str(files->at[i].path), stamp ^ files->at[i].stamp);
	return stamp;
}

/* ---- parsing ---- */

static void fault_say(const struct conf *conf, char *ret_reason)
{
	const struct conf_error *error = conf_error_at(conf, 0);
	char more[32] = "";

	if (conf_n_errors(conf) > 1)
		snprintf(more, sizeof(more), " (and %zu more)", conf_n_errors(conf) - 1);
	snprintf(ret_reason, REASON_BYTES, "%s:%u:%u: %.380s%s", error->file, error->line,
		 error->column, error->text, more);
}

static void keep_previous(struct listed *file, struct listed *before)
{
	if (!before || !before->conf)
		return;
	file->list = before->list;
	file->conf = TAKE(before->conf);
	file->stamp = 0; /* the next change reads it again, and names it again */
}

/* `before` is the file's previous state. Its list stays in use if the file is now invalid. */
static int file_read(struct listed *file, struct listed *before, char *ret_reason)
{
	struct stat st;
	struct conf *conf;
	void *list;

	if (before && before->stamp == file->stamp && before->conf) {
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
	if (conf_n_errors(conf) == 0) {
		file->conf = conf;
		file->list = list;
		return 0;
	}
	fault_say(conf, ret_reason);
	conf_free(conf);
	keep_previous(file, before);
	return 0;
}

/* `files` is sorted and is searched in order, so the search resumes at *from. */
static struct listed *file_before(const struct files *files, const char *path, size_t *from)
{
	while (*from < files->n && strcmp(files->at[*from].path, path) < 0)
		(*from)++;
	bool found = *from < files->n && strcmp(files->at[*from].path, path) == 0;
	return found ? &files->at[*from] : NULL;
}

static void files_read(struct errand *errand)
{
	struct read_job *job = CONTAINER_OF(errand, struct read_job, errand);
	size_t from = 0;

	for (size_t i = 0; job->r == 0 && i < job->files.n; i++) {
		struct listed *file = &job->files.at[i];

		job->r = file_read(file, file_before(&job->before, file->path, &from), job->reason);
	}
}

void discover_file_check(const char *path, char *ret_error)
{
	struct files files = { .n = 0 };
	int r = files_list(path, &files);

	ret_error[0] = '\0';
	for (size_t i = 0; r == 0 && !ret_error[0] && i < files.n; i++)
		r = file_read(&files.at[i], NULL, ret_error);
	if (r < 0)
		snprintf(ret_error, REASON_BYTES, "%s: %s", path, err_text(r));
	files_fini(&files);
}

/* The servers of all files, in order. NULL: out of memory. */
static struct origin_conf *servers_join(const struct files *files, size_t *ret_n)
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

/* A file that is invalid on the first read may have contributed to the inherited list. */
static bool is_less_than_known(const struct file_source *source)
{
	size_t n_known;

	discover_servers(source->discover, &n_known);
	for (size_t i = 0; i < source->files.n; i++) {
		if (!source->files.at[i].conf)
			return n_known > 0 && !source->told;
	}
	return false;
}

static void files_tell(struct file_source *source, const char *reason)
{
	size_t n;
	CLEANUP(free_drop) struct origin_conf *servers = servers_join(&source->files, &n);

	if (!servers) {
		discover_fail(source->discover, "%s", err_text(-ENOMEM));
		return;
	}
	if (is_less_than_known(source)) {
		discover_fail(source->discover, "%s", reason);
		return;
	}
	discover_tell_answer(
		source->discover,
		&(struct discover_answer){ .servers = servers, .n = n, .error = reason });
	source->told = true;
}

/* ---- watching ---- */

static void files_take(struct file_source *source, struct read_job *job)
{
	struct files *kept = job->r < 0 ? &job->before : &job->files;

	source->files = *kept;
	*kept = (struct files){ .n = 0 };
	if (job->r < 0) {
		discover_fail(source->discover, "%s", err_text(job->r));
		return; /* the stamp is not recorded, so the next poll retries */
	}
	source->age.taken = source->age.seen;
	files_tell(source, job->reason);
}

static void on_read(struct mail *mail, bool dropped)
{
	struct read_job *job = CONTAINER_OF(mail, struct read_job, errand.mail);

	if (job->source)
		job->source->job = NULL;
	if (job->source && !dropped)
		files_take(job->source, job);
	files_fini(&job->before);
	files_fini(&job->files);
	free(job);
}

/* `files` is moved. If memory runs out, the next poll retries. */
static void read_begin(struct file_source *source, struct files *files)
{
	struct read_job *job = malloc(sizeof(*job));

	if (!job)
		return;
	*job = (struct read_job){ .errand = { .run = files_read, .mail = { .fn = on_read } },
				  .source = source,
				  .before = source->files,
				  .files = *files };
	source->files = *files = (struct files){ .n = 0 };
	source->job = job;
	if (source->readers && errands_send(source->readers, &job->errand) == 0)
		return;
	files_read(&job->errand);
	on_read(&job->errand.mail, false);
}

static bool on_look(void *arg)
{
	struct file_source *source = OBJ_CAST(struct file_source, arg, FILE_KIND);
	struct files files = { .n = 0 };

	if (source->job)
		return true;
	file_watch_path(source->watch, source->path); /* first, so that no change is missed */
	int r = files_list(source->path, &files);
	if (r < 0) {
		files_fini(&files);
		source->age.taken = 0;
		discover_fail(source->discover, "%s: %s", source->path, err_text(r));
		return false;
	}
	enum file_news news = file_news(&source->age, files_stamp(&files));
	if (news == FILE_NEWS_READY)
		read_begin(source, &files);
	files_fini(&files);
	return news == FILE_NEWS_UNSTEADY;
}

static void file_stop(void *arg)
{
	struct file_source *source = OBJ_CAST(struct file_source, arg, FILE_KIND);

	if (source->job)
		source->job->source = NULL;
	file_watch_free(source->watch);
	files_fini(&source->files);
	OBJ_FREE(source);
}

static int file_start(struct discover *discover, const struct discover_setup *setup,
		      void **ret_source)
{
	struct file_source *source = OBJ_NEW(struct file_source, FILE_KIND);

	if (!source)
		return err_new(-ENOMEM);
	source->discover = discover;
	source->path = setup->conf->file;
	int r = file_watch_new(setup->loop, on_look, source, &source->watch);
	if (r < 0) {
		OBJ_FREE(source);
		return err_pass(r);
	}
	/* A new pool needs its servers before its first request, so that read is not deferred. */
	source->readers = setup->known ? setup->readers : NULL;
	on_look(source);
	source->readers = setup->readers;
	*ret_source = source;
	return 0;
}

static bool file_is_set(const struct discover_conf *conf)
{
	return conf->file != NULL;
}

const struct discover_kind discover_file = {
	.name = "file",
	.overlap = DISCOVER_OVERLAP_HEALTHY,
	.is_set = file_is_set,
	.start = file_start,
	.stop = file_stop,
};
