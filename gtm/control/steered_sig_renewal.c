/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_renewal: there may be many signatures, so the background thread fills a new cache
 * before any answer uses it.
 */
#include "gtm/control/steered_sig_renewal.h"

struct resign_job {
	struct job job;
	steered_sigs_fn done;
	void *arg;
	/* References to what was in use when the job began. */
	struct gtm_config *config;
	struct zone_set *zones;
	struct view *view; /* NULL: none yet */
	struct sig_cache *sigs;
	int r;
};

static void resign_steered_run(struct job *base)
{
	struct resign_job *resign = CONTAINER_OF(base, struct resign_job, job);

	resign->r = gtm_config_presign(resign->config, resign->zones, resign->view, resign->sigs);
}

static void resign_steered_free(struct resign_job *resign)
{
	if (resign->sigs)
		snapshot_unref(sig_cache_snapshot(resign->sigs));
	snapshot_unref(zone_set_snapshot(resign->zones));
	view_unref(resign->view);
	gtm_config_unref(resign->config);
	free(resign);
}

static void log_steered_signing_error(int r)
{
	LOG_ERROR("dnssec.refresh", kv_err(r),
		  kv_str("then", "steered names keep their signatures; signing is retried"));
}

static void on_steered_resigned(struct mail *mail, bool dropped)
{
	struct resign_job *resign = CONTAINER_OF(mail, struct resign_job, job.mail);
	int r = dropped ? 0 : resign->r;

	if (!dropped && r == 0)
		r = resign->done(resign->config, &resign->sigs, resign->arg);
	if (r < 0)
		log_steered_signing_error(r);
	resign_steered_free(resign);
}

void steered_sigs_renew(const struct daemon *daemon, struct thread_pool *pool,
			struct gtm_config *config, steered_sigs_fn done, void *arg)
{
	int64_t now_s = loop_wall_s(daemon->start.loop);

	if (!config->sigs)
		return;
	if (!sig_cache_has_grown(config->sigs) &&
	    !gtm_signing_is_old(config->zones, sig_cache_began_s(config->sigs), now_s))
		return;
	struct resign_job *resign = calloc(1, sizeof(*resign));
	if (!resign) {
		log_steered_signing_error(-ENOMEM);
		return;
	}
	*resign = (struct resign_job){
		.job = { .run = resign_steered_run, .mail = { .fn = on_steered_resigned } },
		.done = done,
		.arg = arg,
		.config = gtm_config_ref(config),
		.zones = zone_set_of(snapshot_ref(zone_set_snapshot(config->zones))),
		.view = daemon->view ? view_ref(daemon->view) : NULL,
	};
	int r = sig_cache_new(now_s, &resign->sigs);
	if (r == 0)
		r = thread_pool_submit(pool, &resign->job);
	if (r < 0) {
		resign_steered_free(resign);
		log_steered_signing_error(r);
	}
}
