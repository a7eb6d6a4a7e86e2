/* SPDX-License-Identifier: Apache-2.0
 *
 * bundle_compare_prune: compares and removes stored bundles on another thread, one job at a time.
 */
#include "daemon/rollout/rollout_priv.h"

enum { KEPT_REVISIONS = 10, MAX_KEPT = KEPT_REVISIONS + ROLLOUT_RECENT_BUNDLES + 2 };

struct bundle_job {
	struct job job;
	struct rollout *rollout; /* NULL: it has closed */
	const char *state_dir;
	bundle_job_fn fn;
	struct bundle_id bundles[MAX_KEPT];
	size_t n_bundles;
	bool differs;
	size_t used_len;
	char used_files[];
};

static void on_bundle_job_done(struct mail *mail, bool dropped)
{
	struct bundle_job *job = CONTAINER_OF(mail, struct bundle_job, job.mail);

	if (job->rollout) {
		job->rollout->job = NULL;
		if (!dropped)
			job->fn(job->rollout, job->differs);
	}
	free(job);
}

static void submit_bundle_job(struct rollout *rollout, struct bundle_job *job,
			      void (*run)(struct job *job), bundle_job_fn fn)
{
	job->job = (struct job){ .run = run, .mail = { .fn = on_bundle_job_done } };
	job->rollout = rollout;
	job->state_dir = rollout->env->state_dir;
	job->fn = fn;
	job->differs = true;
	rollout->job = job;
	if (thread_pool_submit(rollout->disk, &job->job) < 0)
		on_bundle_job_done(&job->job.mail, false);
}

void bundle_job_cancel(struct rollout *rollout)
{
	if (rollout->job)
		TAKE(rollout->job)->rollout = NULL;
}

/* ---- comparing ---- */

static bool bundle_path_is_used(struct span used_files, const char *path)
{
	struct span used;

	while (span_cut(&used_files, '\0', &used) && used_files.at) {
		if (used.len == 0 || span_eq(used, SPAN_LIT(".")) ||
		    (span_starts(span_str(path), used) &&
		     (path[used.len] == '\0' || path[used.len] == '/')))
			return true;
	}
	return false;
}

/* `used_files` lists only the new revision's files, but a pattern may have matched a removed one.
 */
static bool has_removed_file(const struct bundle *before, const struct bundle *after)
{
	for (size_t i = 0; i < before->n_files; i++) {
		if (!span_starts(span_str(before->files[i].path), SPAN_LIT(SECRET_REF_DIR "/")) &&
		    !secret_is_copy(before->files[i].path) &&
		    !bundle_find(after, before->files[i].path))
			return true;
	}
	return false;
}

/* Whether `one` has a used file that `other` lacks, or has with other content. */
static bool has_other_used_file(const struct bundle *one, const struct bundle *other,
				struct span used_files)
{
	for (size_t i = 0; i < one->n_files; i++) {
		const struct bundle_file *file = &one->files[i],
					 *twin = bundle_find(other, file->path);

		if ((!twin || !span_eq(file->content, twin->content)) &&
		    bundle_path_is_used(used_files, file->path))
			return true;
	}
	return false;
}

/* Call bundle_fini() in either case. */
static bool read_stored_bundle(const char *state_dir, const struct bundle_id *id,
			       struct bundle *ret_bundle)
{
	char error[ROLLOUT_ERROR_MAX];
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, BUNDLE_MAX_BYTES);
	(void)bundle_store_read(state_dir, id, 0, BUNDLE_MAX_BYTES, &bytes);
	return bundle_parse(buf_span(&bytes), ret_bundle, error) == 0;
}

static void run_bundle_compare(struct job *base)
{
	struct bundle_job *job = CONTAINER_OF(base, struct bundle_job, job);
	struct span used_files = span_of(job->used_files, job->used_len);
	CLEANUP(bundle_fini) struct bundle before, after;
	bool has_before = read_stored_bundle(job->state_dir, &job->bundles[0], &before);
	bool has_after = read_stored_bundle(job->state_dir, &job->bundles[1], &after);

	job->differs = !has_before || !has_after ||
		       has_other_used_file(&after, &before, used_files) ||
		       has_removed_file(&before, &after);
}

void bundle_job_compare(struct rollout *rollout, const struct bundle_id *before,
			const struct bundle_id *after, struct span used_files, bundle_job_fn fn)
{
	struct bundle_job *job = used_files.len ? calloc(1, sizeof(*job) + used_files.len) : NULL;

	if (!job) {
		fn(rollout, used_files.len > 0);
		return;
	}
	job->bundles[0] = *before;
	job->bundles[1] = *after;
	job->used_len = used_files.len;
	memcpy(job->used_files, used_files.at, used_files.len);
	submit_bundle_job(rollout, job, run_bundle_compare, fn);
}

/* ---- pruning ---- */

static void run_bundle_prune(struct job *base)
{
	const struct bundle_job *job = CONTAINER_OF(base, struct bundle_job, job);

	bundle_store_prune(job->state_dir, job->bundles, job->n_bundles);
}

void bundle_job_prune(struct rollout *rollout, bundle_job_fn fn)
{
	const struct local_revision *local = &rollout->local;
	struct bundle_job *job = calloc(1, sizeof(*job));

	if (!job) {
		fn(rollout, false);
		return;
	}
	for (size_t i = 0; i < rollout->log.n_entries && job->n_bundles < KEPT_REVISIONS; i++) {
		const struct rollout_entry *entry = rollout->log.entries[i];

		if (rollout_entry_is_complete(entry))
			job->bundles[job->n_bundles++] = entry->revision.bundle;
	}
	for (size_t i = 0; i < ROLLOUT_RECENT_BUNDLES; i++)
		job->bundles[job->n_bundles++] = local->recent[i];
	job->bundles[job->n_bundles++] = local->running;
	job->bundles[job->n_bundles++] = local->saved;
	submit_bundle_job(rollout, job, run_bundle_prune, fn);
}
