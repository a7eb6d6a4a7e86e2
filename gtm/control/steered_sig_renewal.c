/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_sig_renewal: renews the DNSSEC signatures of steered names before they expire. There may
 * be many, so the background thread fills a new signature cache before any answer uses it.
 */
#include "gtm/control/control_priv.h"

struct resign_job {
	struct job job;
	struct gtm_control *control;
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
	struct gtm_control *control = resign->control;

	if (!dropped && resign->config == control->config) { /* no reload since */
		int r = resign->r;
		if (r == 0) {
			gtm_config_set_sig_cache(control->config, TAKE(resign->sigs));
			r = gtm_publish_table(control);
		}
		if (r < 0)
			log_steered_signing_error(r);
	}
	resign_steered_free(resign);
}

static int resign_steered_begin(struct gtm_control *control, int64_t now_s)
{
	struct resign_job *resign = calloc(1, sizeof(*resign));

	if (!resign)
		return err_new(-ENOMEM);
	*resign = (struct resign_job){
		.job = { .run = resign_steered_run, .mail = { .fn = on_steered_resigned } },
		.control = control,
		.config = gtm_config_ref(control->config),
		.zones = zone_set_of(snapshot_ref(zone_set_snapshot(control->config->zones))),
		.view = control->daemon.view ? view_ref(control->daemon.view) : NULL,
	};
	int r = sig_cache_new(now_s, &resign->sigs);
	if (r == 0)
		r = thread_pool_submit(control->background, &resign->job);
	if (r < 0)
		resign_steered_free(resign);
	return err_pass(r);
}

static bool gtm_config_sigs_are_old(const struct gtm_config *config, int64_t now_s)
{
	return config->sigs &&
	       (sig_cache_has_grown(config->sigs) ||
		gtm_signing_is_old(config->zones, sig_cache_began_s(config->sigs), now_s));
}

void gtm_resign_steered(struct gtm_control *control)
{
	int64_t now_s = loop_wall_s(control->loop);
	int r = gtm_config_sigs_are_old(control->config, now_s)
			? resign_steered_begin(control, now_s)
			: 0;

	if (r < 0)
		log_steered_signing_error(r);
}
