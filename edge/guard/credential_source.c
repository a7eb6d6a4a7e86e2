/* SPDX-License-Identifier: Apache-2.0
 *
 * credential_source: files are read on background threads. The control thread frees replaced data
 * once no worker can be using it.
 */
#include "edge/guard/credential_source.h"

#include <stdio.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/event/thread_pool.h"
#include "core/log/log.h"

enum {
	FETCH_TIMEOUT_MS = 10000,
	PAUSE_MS = 10000, /* between early fetches, and after a failed one */
};

struct kept {
	_Atomic uint32_t n_refs;
	struct kept_setup setup;       /* its strings point to these copies */
	char *file, *url, *ca_file;    /* owned */
	struct kept_text *_Atomic now; /* a reference; NULL: not loaded yet */
	pthread_mutex_t lock;          /* guards setup.refresh_ms and the next fields */
	uint64_t n_answers;
	bool wanted, fetching;
	mono_t asked_at;       /* MONO_ZERO: never */
	struct kept_text *old; /* references: workers may still be using them */
	struct file_age age;   /* of the file */

	/* Guarded by read_lock for a file; used only by the control thread for a URL. */
	pthread_mutex_t read_lock;
	uint64_t n_versions;
	uint64_t hash; /* of the text that `current` was parsed from */

	/* Only the control thread uses these. */
	bool is_reading; /* a read_job is in flight */
	mono_t next_at;  /* the next fetch of the URL */
};

struct read_job {
	struct errand errand;
	struct kept *kept; /* a reference */
};

struct kept_fetch {
	LIST_ENTRY(kept_fetch) link;
	struct kept *kept; /* a reference */
	struct kept_care *care;
	struct http_fetch *fetch;
};

static const char *place(const struct kept *kept)
{
	return kept->setup.file ? kept->setup.file : kept->setup.url;
}

static bool same_text(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

static bool is_of(const struct kept *kept, const struct kept_setup *setup)
{
	return kept->setup.read == setup->read && kept->setup.arg == setup->arg &&
	       same_text(kept->setup.file, setup->file) && same_text(kept->setup.url, setup->url) &&
	       same_text(kept->setup.ca_file, setup->ca_file);
}

/* ---- the current data ---- */

/* Unchanged content keeps its version, so that cached results stay valid. */
static int take(struct kept *kept, struct span text, char *reterr)
{
	struct kept_text *before = kept->now, *made;
	uint64_t hash = hash_keyed(text);

	if (before && hash == kept->hash)
		return 0;
	int r = kept->setup.read(text, kept->setup.arg, &made, reterr);

	if (r < 0)
		return err_pass(r);
	made->version = ++kept->n_versions;
	kept->hash = hash;
	atomic_store_explicit(&kept->now, made, memory_order_release);
	if (before) {
		pthread_mutex_lock(&kept->lock);
		before->older = kept->old;
		kept->old = before;
		pthread_mutex_unlock(&kept->lock);
	}
	return 0;
}

/* `updater` is NULL when no worker has the rule any more. */
static void old_let_go(struct kept *kept, const struct kept_care *care)
{
	pthread_mutex_lock(&kept->lock);
	struct kept_text *next = TAKE(kept->old), *old;
	pthread_mutex_unlock(&kept->lock);

	while ((old = next)) {
		next = old->older;
		if (care && care->outlast)
			care->outlast(&old->snapshot, care->arg);
		snapshot_unref(&old->snapshot);
	}
}

struct kept_text *kept_look(struct kept *kept)
{
	return atomic_load_explicit(&kept->now, memory_order_acquire);
}

void kept_warn(struct kept *kept, const void *place, struct guard_warnings *warnings)
{
	pthread_mutex_lock(&kept->read_lock); /* no other thread replaces the data meanwhile */
	const struct kept_text *text = kept->setup.file ? kept_look(kept) : NULL;
	size_t n = text ? guard_warnings_stored(&text->warnings) : 0;

	for (size_t i = 0; i < n; i++)
		guard_warn(warnings, place, "%s: %s", basename(kept->setup.file),
			   text->warnings.at[i].text);
	if (text)
		warnings->n += text->warnings.n - n;
	pthread_mutex_unlock(&kept->read_lock);
}

bool kept_want(struct kept *kept)
{
	mono_t now = mono_read();

	if (!kept->setup.url)
		return false;
	pthread_mutex_lock(&kept->lock);
	kept->wanted |= mono_diff_us(now, kept->asked_at) >= PAUSE_MS * INT64_C(1000);
	bool wanted = kept->wanted || kept->fetching;
	pthread_mutex_unlock(&kept->lock);
	return wanted;
}

uint64_t kept_answers(struct kept *kept)
{
	pthread_mutex_lock(&kept->lock);
	uint64_t n = kept->n_answers;
	pthread_mutex_unlock(&kept->lock);
	return n;
}

/* ---- a file ------------------------------------------------------------------------------------
 */

static int file_text(const char *path, struct buf *text, char *reterr)
{
	struct stat st;

	if (stat(path, &st) == 0 && S_ISFIFO(st.st_mode)) { /* reading would block */
		snprintf(reterr, KEPT_ERROR_BYTES, "it is a pipe; use a regular file");
		return err_new(-EINVAL);
	}
	int r = small_file_read(path, text);
	if (r == 0 || r == -ENOMEM)
		return err_pass(r);
	snprintf(reterr, KEPT_ERROR_BYTES, "%s", err_text(r));
	return err_new(-EINVAL);
}

static int file_read(struct kept *kept, char *reterr)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, kept->setup.max_bytes);
	pthread_mutex_lock(&kept->read_lock);
	uint64_t stamp = hash_file_stamp(kept->setup.file, 0);
	int r = file_text(kept->setup.file, &text, reterr);
	if (r == 0)
		r = take(kept, buf_span(&text), reterr);
	pthread_mutex_lock(&kept->lock);
	if (r != -ENOMEM)
		kept->age.taken = kept->age.seen = stamp;
	pthread_mutex_unlock(&kept->lock);
	pthread_mutex_unlock(&kept->read_lock);
	return err_pass(r);
}

static void file_reload(struct kept *kept)
{
	char reterr[KEPT_ERROR_BYTES] = "";
	struct guard_warnings warnings = { 0 };
	int r = file_read(kept, reterr);

	if (r < 0) {
		LOG_ERROR("guard.file-kept", kv_str("file", kept->setup.file),
			  kv_str("reason", r == -EINVAL ? reterr : err_text(r)));
		return;
	}
	LOG_INFO("guard.file-loaded", kv_str("file", kept->setup.file));
	kept_warn(kept, NULL, &warnings);
	for (size_t i = 0; i < guard_warnings_stored(&warnings); i++)
		LOG_WARN("guard.file-warning", kv_str("msg", warnings.at[i].text),
			 kv_str("file", kept->setup.file));
}

static void read_job_run(struct errand *errand)
{
	file_reload(CONTAINER_OF(errand, struct read_job, errand)->kept);
}

static void on_read_job_done(struct mail *mail, bool dropped)
{
	struct read_job *job = CONTAINER_OF(mail, struct read_job, errand.mail);

	(void)dropped;
	job->kept->is_reading = false;
	kept_unref(job->kept);
	free(job);
}

static bool read_job_send(struct kept *kept, struct errands *readers)
{
	struct read_job *job = readers ? malloc(sizeof(*job)) : NULL;

	if (!job)
		return false;
	*job = (struct read_job){ { .run = read_job_run, .mail = { .fn = on_read_job_done } },
				  kept };
	if (errands_send(readers, &job->errand) < 0) {
		free(job);
		return false;
	}
	kept_ref(kept)->is_reading = true;
	return true;
}

static bool file_look(struct kept *kept, const struct kept_care *care)
{
	if (kept->is_reading)
		return true;
	file_watch_path(care->watch, kept->setup.file);
	uint64_t stamp = hash_file_stamp(kept->setup.file, 0);
	pthread_mutex_lock(&kept->lock);
	enum file_news news = file_news(&kept->age, stamp);
	pthread_mutex_unlock(&kept->lock);
	if (news == FILE_NEWS_READY && !read_job_send(kept, care->readers))
		file_reload(kept);
	return news == FILE_NEWS_UNSTEADY || kept->is_reading;
}

/* ---- a URL -------------------------------------------------------------------------------------
 */

static int answer_take(struct kept *kept, const struct fetch_response *response, char *reterr)
{
	if (response->r < 0) {
		snprintf(reterr, KEPT_ERROR_BYTES, "%s", response->error);
		return err_new(-EINVAL);
	}
	if (response->status != 200) {
		snprintf(reterr, KEPT_ERROR_BYTES, "status %ld", response->status);
		return err_new(-EINVAL);
	}
	return err_pass(take(kept, response->body, reterr));
}

static void fetch_ended(struct kept *kept, const struct kept_care *care, int64_t wait_ms)
{
	kept->next_at = mono_add_ms(loop_now(care->loop), wait_ms);
	pthread_mutex_lock(&kept->lock);
	kept->n_answers++;
	kept->wanted = kept->fetching = false;
	pthread_mutex_unlock(&kept->lock);
}

static void on_answer(const struct fetch_response *response, void *arg)
{
	struct kept_fetch *fetch = arg;
	struct kept *kept = fetch->kept;
	char reterr[KEPT_ERROR_BYTES] = "";
	int r = answer_take(kept, response, reterr);

	pthread_mutex_lock(&kept->lock);
	int64_t wait_ms = r < 0 ? PAUSE_MS : kept->setup.refresh_ms;
	pthread_mutex_unlock(&kept->lock);
	if (r < 0)
		LOG_ERROR("guard.url-kept", kv_str("url", kept->setup.url),
			  kv_str("reason", r == -EINVAL ? reterr : err_text(r)));
	fetch_ended(kept, fetch->care, wait_ms);
	LIST_REMOVE(fetch, link);
	kept_unref(kept);
	free(fetch);
}

static int fetch_begin(struct kept *kept, struct kept_care *care)
{
	const struct fetch_request request = { .url = kept->setup.url,
					       .ca_file = kept->setup.ca_file,
					       .timeout_ms = FETCH_TIMEOUT_MS,
					       .max_body_bytes = kept->setup.max_bytes };
	struct kept_fetch *fetch = calloc(1, sizeof(*fetch));

	if (!fetch)
		return err_new(-ENOMEM);
	int r = fetch_start(care->fetcher, &request, on_answer, fetch, &fetch->fetch);
	if (r < 0) {
		free(fetch);
		return err_pass(r);
	}
	fetch->kept = kept_ref(kept);
	fetch->care = care;
	LIST_INSERT_HEAD(&care->fetches, fetch, link);
	return 0;
}

static void url_look(struct kept *kept, struct kept_care *care)
{
	mono_t now = loop_now(care->loop);

	pthread_mutex_lock(&kept->lock);
	bool due = !kept->fetching && (kept->wanted || !mono_before(now, kept->next_at));
	if (due) {
		kept->asked_at = now;
		kept->fetching = true;
	}
	pthread_mutex_unlock(&kept->lock);
	int r = due ? fetch_begin(kept, care) : 0;
	if (r < 0) {
		LOG_ERROR("guard.url-kept", kv_str("url", kept->setup.url), kv_err(r));
		fetch_ended(kept, care, PAUSE_MS);
	}
}

bool kept_tend(struct kept *kept, struct kept_care *care)
{
	bool soon = false;

	if (kept->setup.file)
		soon = file_look(kept, care);
	else
		url_look(kept, care);
	old_let_go(kept, care);
	return soon;
}

void kept_care_end(struct kept_care *care)
{
	struct kept_fetch *fetch;

	while ((fetch = LIST_FIRST(&care->fetches))) {
		LIST_REMOVE(fetch, link);
		fetch_cancel(fetch->fetch);
		kept_unref(fetch->kept);
		free(fetch);
	}
}

/* ---- life cycle ---- */

struct kept *kept_ref(struct kept *kept)
{
	atomic_fetch_add_explicit(&kept->n_refs, 1, memory_order_relaxed);
	return kept;
}

void kept_unref(struct kept *kept)
{
	if (!kept || atomic_fetch_sub_explicit(&kept->n_refs, 1, memory_order_acq_rel) > 1)
		return;
	old_let_go(kept, NULL);
	if (kept->now)
		snapshot_unref(&kept->now->snapshot);
	pthread_mutex_destroy(&kept->lock);
	pthread_mutex_destroy(&kept->read_lock);
	free(kept->file);
	free(kept->url);
	free(kept->ca_file);
	free(kept);
}

static bool text_copy(const char *text, char **ret_copy)
{
	*ret_copy = text ? strdup(text) : NULL;
	return !text || *ret_copy;
}

static struct kept *kept_make(const struct kept_setup *setup)
{
	struct kept *kept = calloc(1, sizeof(*kept));

	if (!kept)
		return NULL;
	atomic_init(&kept->n_refs, 1);
	pthread_mutex_init(&kept->lock, NULL);
	pthread_mutex_init(&kept->read_lock, NULL);
	if (!text_copy(setup->file, &kept->file) || !text_copy(setup->url, &kept->url) ||
	    !text_copy(setup->ca_file, &kept->ca_file)) {
		kept_unref(kept);
		return NULL;
	}
	kept->setup = *setup;
	kept->setup.file = kept->file;
	kept->setup.url = kept->url;
	kept->setup.ca_file = kept->ca_file;
	return kept;
}

int kept_new(const struct kept_setup *setup, struct kept *before, struct kept **ret_kept,
	     char *reterr)
{
	char text[KEPT_ERROR_BYTES] = "";
	struct kept *kept = before && is_of(before, setup) ? kept_ref(before) : kept_make(setup);

	if (!kept)
		return err_new(-ENOMEM);
	pthread_mutex_lock(&kept->lock);
	kept->setup.refresh_ms = setup->refresh_ms;
	pthread_mutex_unlock(&kept->lock);
	int r = setup->file ? file_read(kept, text) : 0;
	if (r < 0) {
		size_t len = strlen(place(kept)), cut = len > 60 ? len - 60 : 0; /* keeps the end */

		snprintf(reterr, KEPT_ERROR_BYTES, "%s%.60s: %.90s", cut ? "..." : "",
			 place(kept) + cut, text);
		kept_unref(kept);
		return err_pass(r);
	}
	*ret_kept = kept;
	return 0;
}
