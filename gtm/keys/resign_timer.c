/* SPDX-License-Identifier: Apache-2.0
 *
 * resign_timer: a pass re-signs a copy of a zone once any signature is past half of its validity.
 * It also renews those that would fall due within the next sixteenth.
 */
#include "gtm/keys/resign_timer.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "gtm/dnssec/resign.h"
#include "gtm/dnssec/sig_store_file.h"
#include "gtm/zone/ixfr_history.h"

enum { MAX_PERIOD_S = 3600, RETRY_S = 10, DELAY_MS = 2 };

struct resigner {
	uint32_t kind;
	struct resigner_setup setup;
	struct loop_timer timer;
	struct gtm_config *config; /* a reference; initially NULL */
	bool is_running, runs_again;
	int64_t *until_s;        /* owned; earliest expiry per zone; NULL: unknown */
	int64_t signatures_at_s; /* Unix time; earlier passes check only the keys */
};

#define RESIGNER_KIND OBJ_KIND('r', 'f', 's', 'h')

struct resign_pass {
	struct job job;
	struct resigner *resigner;
	struct gtm_config *config; /* a reference */
	struct zone_set *zones;    /* a reference; the zones at the start of the pass */
	const _Atomic bool *stopping;
	int64_t now_s;
	bool is_first;         /* for this configuration */
	bool with_signatures;  /* scan all signatures too */
	struct zone **updated; /* owned, with the zones */
	int64_t *until_s;      /* owned; per zone, set if with_signatures */
};

int64_t resign_period_s(uint32_t validity_s)
{
	return MIN(MAX(validity_s / 16, 1u), (uint32_t)MAX_PERIOD_S);
}

bool resign_is_due(int64_t first_ends_s, int64_t now_s, uint32_t validity_s)
{
	return first_ends_s < now_s + validity_s / 2;
}

bool resign_scan_is_due(int64_t next_s, int64_t now_s, int64_t period_s)
{
	return next_s <= now_s || next_s > now_s + period_s;
}

int64_t resign_until_s(int64_t now_s, uint32_t validity_s)
{
	return now_s + validity_s / 2 + validity_s / 16;
}

/* ---- pool thread ---- */

static void renew_signatures(const struct resign_pass *pass, const struct zone *zone,
			     struct zone **ret_updated)
{
	struct zone_signer signer = gtm_signing_of(zone)->signer;
	char text[1024];

	if (!resign_is_due(zone_signed_until(zone, pass->now_s), pass->now_s, signer.validity_s))
		return;
	signer.now_s = pass->now_s;
	signer.stop = pass->stopping;
	int r = zone_resign(zone, &signer, resign_until_s(pass->now_s, signer.validity_s),
			    ret_updated);
	zone_name_to_text(zone_name(zone), text, sizeof(text));
	if (r == 0)
		LOG_INFO("dnssec.refreshed", kv_str("zone", text));
	else if (r != -ECANCELED)
		LOG_ERROR("dnssec.refresh", kv_str("zone", text), kv_err(r),
			  kv_str("then", "this is retried"));
}

/* Sets *ret_updated to a new zone if keys or signatures were due. */
static void maintain_zone(const struct resign_pass *pass, size_t i, struct zone **ret_updated)
{
	const struct zone *zone = zone_set_at(pass->zones, i);

	if (!gtm_signing_of(zone))
		return;
	gtm_signing_update(pass->config->gtm, i, zone, pass->now_s, pass->stopping, ret_updated);
	if (!*ret_updated && pass->with_signatures)
		renew_signatures(pass, zone, ret_updated);
	if (*ret_updated && gtm_zone_allows_transfers(&pass->config->gtm->dns.zones[i]) &&
	    dynamic_zone_keeps_history(pass->config->dynamic[i]))
		zone_history_continue(*ret_updated, zone);
}

/* Saves the signatures for the next process, if any are new. */
static void save_signatures(const struct resign_pass *pass, size_t i)
{
	const struct zone *zone = pass->updated[i];

	if (!pass->config->gtm->state_directory)
		return;
	if (!zone && pass->is_first)
		zone = zone_set_at(pass->zones, i);
	const struct gtm_signing *signing = zone ? gtm_signing_of(zone) : NULL;
	if (signing && (pass->updated[i] || signing->n_made))
		sig_store_save(pass->config->gtm->state_directory, zone, &signing->keys.keys);
}

static int64_t scan_expiry_s(const struct resign_pass *pass, size_t i)
{
	const struct zone *zone = pass->updated[i] ? pass->updated[i] : zone_set_at(pass->zones, i);

	return gtm_signing_of(zone) ? zone_signed_until(zone, pass->now_s) : INT64_MAX;
}

static void run_resign_pass(struct job *job)
{
	const struct resign_pass *pass = CONTAINER_OF(job, struct resign_pass, job);

	for (size_t i = 0; i < zone_set_n_zones(pass->zones) && !*pass->stopping; i++) {
		maintain_zone(pass, i, &pass->updated[i]);
		save_signatures(pass, i);
		if (pass->with_signatures)
			pass->until_s[i] = scan_expiry_s(pass, i);
	}
}

/* ---- control thread ---- */

/* Returns the shortest period of all signed zones, or INT64_MAX. */
static int64_t signatures_period_s(const struct zone_set *zones)
{
	int64_t shortest_s = INT64_MAX;

	for (size_t i = 0; i < zone_set_n_zones(zones); i++) {
		const struct gtm_signing *signing = gtm_signing_of(zone_set_at(zones, i));
		if (signing)
			shortest_s = MIN(shortest_s, resign_period_s(signing->signer.validity_s));
	}
	return shortest_s;
}

static int64_t next_pass_wait_s(struct resigner *resigner, const struct resign_pass *pass)
{
	const struct gtm_config *config = resigner->config;
	int64_t now_s = loop_wall_s(resigner->setup.loop);

	if (pass->with_signatures)
		resigner->signatures_at_s = now_s + signatures_period_s(config->zones);
	int64_t wait_s = MAX(resigner->signatures_at_s - now_s, 1);
	for (size_t i = 0; i < zone_set_n_zones(config->zones); i++) {
		const struct gtm_signing *signing = gtm_signing_of(zone_set_at(config->zones, i));
		if (signing)
			wait_s = MIN(wait_s, gtm_keys_wait_s(&config->gtm->dns.zones[i],
							     &signing->keys, now_s));
	}
	return wait_s;
}

static void schedule_resign_pass(struct resigner *resigner, int64_t wait_s)
{
	loop_timer_set(&resigner->timer,
		       mono_add_ms(loop_now(resigner->setup.loop), wait_s * MS_PER_S));
}

static void free_resign_pass(struct resign_pass *pass)
{
	for (size_t i = 0; pass->updated && i < zone_set_n_zones(pass->zones); i++)
		zone_free(pass->updated[i]);
	free(pass->updated);
	free(pass->until_s);
	snapshot_unref(zone_set_snapshot(pass->zones));
	gtm_config_unref(pass->config);
	free(pass);
}

static void on_resign_pass_done(struct mail *mail, bool dropped)
{
	struct resign_pass *pass = CONTAINER_OF(mail, struct resign_pass, job.mail);

	if (!dropped) {
		struct resigner *resigner = pass->resigner;
		resigner->is_running = false;
		if (pass->with_signatures && pass->config == resigner->config) {
			free(resigner->until_s);
			resigner->until_s = TAKE(pass->until_s);
		}
		resigner->setup.on_pass(pass->config, pass->updated, resigner->setup.arg);
		memset(pass->updated, 0, zone_set_n_zones(pass->zones) * sizeof(struct zone *));
		schedule_resign_pass(resigner,
				     pass->config == resigner->config && !resigner->runs_again
					     ? next_pass_wait_s(resigner, pass)
					     : 0);
	}
	free_resign_pass(pass);
}

static int start_resign_pass(struct resigner *resigner, int64_t now_s)
{
	struct resign_pass *pass = calloc(1, sizeof(*pass));

	if (!pass)
		return err_new(-ENOMEM);
	*pass = (struct resign_pass){
		.job = { .run = run_resign_pass, .mail = { .fn = on_resign_pass_done } },
		.resigner = resigner,
		.config = gtm_config_ref(resigner->config),
		.zones = zone_set_of(snapshot_ref(zone_set_snapshot(resigner->config->zones))),
		.stopping = resigner->setup.stopping,
		.now_s = now_s,
		.with_signatures = resign_scan_is_due(resigner->signatures_at_s, now_s,
						      signatures_period_s(resigner->config->zones)),
		.is_first = resigner->signatures_at_s == 0,
	};
	pass->updated = calloc(zone_set_n_zones(pass->zones) + 1, sizeof(struct zone *));
	pass->until_s = calloc(zone_set_n_zones(pass->zones) + 1, sizeof(*pass->until_s));
	int r = pass->updated && pass->until_s
			? thread_pool_submit(resigner->setup.pool, &pass->job)
			: err_new(-ENOMEM);
	if (r < 0)
		free_resign_pass(pass);
	return err_pass(r);
}

static void on_resign_timer(void *arg)
{
	struct resigner *resigner = OBJ_CAST(struct resigner, arg, RESIGNER_KIND);

	int64_t now_s = loop_wall_s(resigner->setup.loop);

	if (resigner->is_running || signatures_period_s(resigner->config->zones) == INT64_MAX)
		return;
	if (!resigner->setup.may_start(resigner->setup.arg)) {
		loop_timer_set(&resigner->timer,
			       mono_add_ms(loop_now(resigner->setup.loop), DELAY_MS));
		return;
	}
	int r = start_resign_pass(resigner, now_s);
	resigner->is_running = r == 0;
	resigner->runs_again = false;
	if (r < 0) {
		LOG_ERROR("dnssec.refresh", kv_err(r), kv_str("then", "this is retried"));
		resigner->setup.on_pass(resigner->config, NULL, resigner->setup.arg);
		schedule_resign_pass(resigner, RETRY_S);
	}
}

void resigner_watch(struct resigner *resigner, struct gtm_config *config)
{
	gtm_config_unref(resigner->config);
	resigner->config = gtm_config_ref(config);
	resigner->signatures_at_s = 0;
	free(TAKE(resigner->until_s));
	schedule_resign_pass(resigner, 0);
}

void resigner_wake(struct resigner *resigner)
{
	resigner->runs_again = true;
	if (resigner->config)
		schedule_resign_pass(resigner, 0);
}

bool resigner_is_running(const struct resigner *resigner)
{
	return resigner->is_running;
}

int64_t resigner_signed_until(const struct resigner *resigner, size_t i)
{
	return resigner->until_s ? resigner->until_s[i] : INT64_MAX;
}

int resigner_new(const struct resigner_setup *setup, struct resigner **ret_resigner)
{
	struct resigner *resigner = OBJ_NEW(struct resigner, RESIGNER_KIND);

	if (!resigner)
		return err_new(-ENOMEM);
	resigner->setup = *setup;
	loop_timer_init(&resigner->timer, setup->loop, on_resign_timer, resigner);
	*ret_resigner = resigner;
	return 0;
}

void resigner_free(struct resigner *resigner)
{
	if (!resigner)
		return;
	loop_timer_stop(&resigner->timer);
	gtm_config_unref(resigner->config);
	free(resigner->until_s);
	OBJ_FREE(resigner);
}
