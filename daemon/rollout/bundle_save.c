/* SPDX-License-Identifier: Apache-2.0
 *
 * bundle_save: the job owns the bytes, so it can outlive its submitter.
 */
#include "daemon/rollout/bundle_save.h"

#include "core/base/obj.h"

struct bundle_save {
	struct job job;
	const char *state_dir;
	struct bundle_id id;
	struct buf bytes;
	int r;
	char error[ROLLOUT_ERROR_MAX];
	bundle_save_fn fn; /* NULL: abandoned */
	void *arg;
};

static void run_bundle_save(struct job *job)
{
	struct bundle_save *save = CONTAINER_OF(job, struct bundle_save, job);

	save->r = bundle_store_add(save->state_dir, &save->id, buf_span(&save->bytes), save->error);
}

static void on_bundle_save_mail(struct mail *mail, bool dropped)
{
	struct bundle_save *save = CONTAINER_OF(mail, struct bundle_save, job.mail);

	buf_fini(&save->bytes);
	if (!dropped && save->fn)
		save->fn(&save->id, save->r, save->r < 0 ? save->error : NULL, save->arg);
	free(save);
}

struct bundle_save *bundle_save_start(struct thread_pool *pool, const char *state_dir,
				      const struct bundle_id *id, struct buf *bytes,
				      bundle_save_fn fn, void *arg)
{
	struct bundle_save *save = malloc(sizeof(*save));
	struct buf taken = *bytes;

	buf_init(bytes, taken.max_bytes);
	if (save) {
		*save = (struct bundle_save){
			.job = { .run = run_bundle_save, .mail.fn = on_bundle_save_mail },
			.state_dir = state_dir,
			.id = *id,
			.bytes = taken,
			.fn = fn,
			.arg = arg,
		};
		if (thread_pool_submit(pool, &save->job) == 0)
			return save;
	}
	buf_fini(&taken);
	free(save);
	return NULL;
}

void bundle_save_abandon(struct bundle_save *save)
{
	if (save)
		save->fn = NULL;
}
