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
#include "gtm/dnssec/sig_store.h"

enum { MAX_PERIOD_S = 3600, RETRY_S = 10 };

struct refresher {
	uint32_t kind;
	struct refresher_setup setup;
	struct loop_timer timer;
	struct gtm_plan *plan; /* a reference; initially NULL */
	bool is_looking;
	int64_t *until_s;        /* owned; earliest expiry per zone; NULL: unknown */
	int64_t signatures_at_s; /* Unix time; earlier passes check only the keys */
};

#define REFRESHER_KIND OBJ_KIND('r', 'f', 's', 'h')

struct look {
	struct errand errand;
	struct refresher *refresher;
	struct gtm_plan *plan;  /* a reference */
	struct zone_set *zones; /* a reference; the zones at the start of the pass */
	const _Atomic bool *ending;
	int64_t now_s;
	bool is_first;        /* for this configuration */
	bool with_signatures; /* scan all signatures too */
	struct zone **fresh;  /* owned, with the zones */
	int64_t *until_s;     /* owned; per zone, set if with_signatures */
};

int64_t refresh_period_s(uint32_t validity_s)
{
	return MIN(MAX(validity_s / 16, 1u), (uint32_t)MAX_PERIOD_S);
}

bool refresh_is_due(int64_t first_ends_s, int64_t now_s, uint32_t validity_s)
{
	return first_ends_s < now_s + validity_s / 2;
}

bool refresh_is_time(int64_t next_s, int64_t now_s, int64_t period_s)
{
	return next_s <= now_s || next_s > now_s + period_s;
}

int64_t refresh_until_s(int64_t now_s, uint32_t validity_s)
{
	return now_s + validity_s / 2 + validity_s / 16;
}

/* ---- pool thread ---- */

static void refresh_signatures(const struct look *look, const struct zone *zone,
			       struct zone **ret_fresh)
{
	struct zone_signer signer = gtm_signing_of(zone)->signer;
	char text[1024];

	if (!refresh_is_due(zone_signed_until(zone, look->now_s), look->now_s, signer.validity_s))
		return;
	signer.now_s = look->now_s;
	signer.stop = look->ending;
	int r = zone_resign(zone, &signer, refresh_until_s(look->now_s, signer.validity_s),
			    ret_fresh);
	zone_name_to_text(zone_name(zone), text, sizeof(text));
	if (r == 0)
		LOG_INFO("dnssec.refreshed", kv_str("zone", text));
	else if (r != -ECANCELED)
		LOG_ERROR("dnssec.refresh", kv_str("zone", text), kv_err(r),
			  kv_str("then", "this is retried"));
}

/* Sets *ret_updated to a new zone if keys or signatures were due. */
static void refresh_zone(const struct look *look, size_t i, struct zone **ret_fresh)
{
	const struct zone *zone = zone_set_at(look->zones, i);

	if (!gtm_signing_of(zone))
		return;
	gtm_signing_follow(look->plan->gtm, i, zone, look->now_s, look->ending, ret_fresh);
	if (!*ret_fresh && look->with_signatures)
		refresh_signatures(look, zone, ret_fresh);
}

/* Saves the signatures for the next process, if any are new. */
static void keep_signatures(const struct look *look, size_t i)
{
	const struct zone *zone = look->fresh[i];

	if (!look->plan->gtm->state_folder)
		return;
	if (!zone && look->is_first)
		zone = zone_set_at(look->zones, i);
	const struct gtm_signing *signing = zone ? gtm_signing_of(zone) : NULL;
	if (signing && (look->fresh[i] || signing->n_made))
		ledger_keep(look->plan->gtm->state_folder, zone, &signing->keys.keys);
}

static int64_t find_end(const struct look *look, size_t i)
{
	const struct zone *zone = look->fresh[i] ? look->fresh[i] : zone_set_at(look->zones, i);

	return gtm_signing_of(zone) ? zone_signed_until(zone, look->now_s) : INT64_MAX;
}

static void run_look(struct errand *errand)
{
	const struct look *look = CONTAINER_OF(errand, struct look, errand);

	for (size_t i = 0; i < zone_set_n_zones(look->zones) && !*look->ending; i++) {
		refresh_zone(look, i, &look->fresh[i]);
		keep_signatures(look, i);
		if (look->with_signatures)
			look->until_s[i] = find_end(look, i);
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
			shortest_s = MIN(shortest_s, refresh_period_s(signing->signer.validity_s));
	}
	return shortest_s;
}

static int64_t next_wait_s(struct refresher *refresher, const struct look *look)
{
	const struct gtm_plan *plan = refresher->plan;
	int64_t now_s = loop_wall_s(refresher->setup.loop);

	if (look->with_signatures)
		refresher->signatures_at_s = now_s + signatures_period_s(plan->zones);
	int64_t wait_s = MAX(refresher->signatures_at_s - now_s, 1);
	for (size_t i = 0; i < zone_set_n_zones(plan->zones); i++) {
		const struct gtm_signing *signing = gtm_signing_of(zone_set_at(plan->zones, i));
		if (signing)
			wait_s = MIN(wait_s, gtm_keys_wait_s(&plan->gtm->dns.zones[i],
							     &signing->keys, now_s));
	}
	return wait_s;
}

static void look_in(struct refresher *refresher, int64_t wait_s)
{
	loop_timer_set(&refresher->timer,
		       mono_add_ms(loop_now(refresher->setup.loop), wait_s * MS_PER_S));
}

static void free_look(struct look *look)
{
	for (size_t i = 0; look->fresh && i < zone_set_n_zones(look->zones); i++)
		zone_free(look->fresh[i]);
	free(look->fresh);
	free(look->until_s);
	snapshot_unref(zone_set_snapshot(look->zones));
	gtm_plan_unref(look->plan);
	free(look);
}

static void on_looked(struct mail *mail, bool dropped)
{
	struct look *look = CONTAINER_OF(mail, struct look, errand.mail);

	if (!dropped) {
		struct refresher *refresher = look->refresher;
		refresher->is_looking = false;
		if (look->with_signatures && look->plan == refresher->plan) {
			free(refresher->until_s);
			refresher->until_s = TAKE(look->until_s);
		}
		refresher->setup.on_look(look->plan, look->fresh, refresher->setup.arg);
		memset(look->fresh, 0, zone_set_n_zones(look->zones) * sizeof(struct zone *));
		look_in(refresher,
			look->plan == refresher->plan ? next_wait_s(refresher, look) : 0);
	}
	free_look(look);
}

static int begin_look(struct refresher *refresher, int64_t now_s)
{
	struct look *look = calloc(1, sizeof(*look));

	if (!look)
		return err_new(-ENOMEM);
	*look = (struct look){
		.errand = { .run = run_look, .mail = { .fn = on_looked } },
		.refresher = refresher,
		.plan = gtm_plan_ref(refresher->plan),
		.zones = zone_set_of(snapshot_ref(zone_set_snapshot(refresher->plan->zones))),
		.ending = refresher->setup.ending,
		.now_s = now_s,
		.with_signatures = refresh_is_time(refresher->signatures_at_s, now_s,
						   signatures_period_s(refresher->plan->zones)),
		.is_first = refresher->signatures_at_s == 0,
	};
	look->fresh = calloc(zone_set_n_zones(look->zones) + 1, sizeof(struct zone *));
	look->until_s = calloc(zone_set_n_zones(look->zones) + 1, sizeof(*look->until_s));
	int r = look->fresh && look->until_s ? errands_send(refresher->setup.toil, &look->errand)
					     : err_new(-ENOMEM);
	if (r < 0)
		free_look(look);
	return err_pass(r);
}

static void on_timer(void *arg)
{
	struct refresher *refresher = OBJ_CAST(struct refresher, arg, REFRESHER_KIND);

	int64_t now_s = loop_wall_s(refresher->setup.loop);

	if (refresher->is_looking || signatures_period_s(refresher->plan->zones) == INT64_MAX)
		return;
	int r = begin_look(refresher, now_s);
	refresher->is_looking = r == 0;
	if (r < 0) {
		LOG_ERROR("dnssec.refresh", kv_err(r), kv_str("then", "this is retried"));
		look_in(refresher, RETRY_S);
	}
}

void refresher_watch(struct refresher *refresher, struct gtm_plan *plan)
{
	gtm_plan_unref(refresher->plan);
	refresher->plan = gtm_plan_ref(plan);
	refresher->signatures_at_s = 0;
	free(TAKE(refresher->until_s));
	look_in(refresher, 0);
}

int64_t refresher_signed_until(const struct refresher *refresher, size_t i)
{
	return refresher->until_s ? refresher->until_s[i] : INT64_MAX;
}

int refresher_new(const struct refresher_setup *setup, struct refresher **ret_refresher)
{
	struct refresher *refresher = OBJ_NEW(struct refresher, REFRESHER_KIND);

	if (!refresher)
		return err_new(-ENOMEM);
	refresher->setup = *setup;
	loop_timer_init(&refresher->timer, setup->loop, on_timer, refresher);
	*ret_refresher = refresher;
	return 0;
}

void refresher_free(struct refresher *refresher)
{
	if (!refresher)
		return;
	loop_timer_stop(&refresher->timer);
	gtm_plan_unref(refresher->plan);
	free(refresher->until_s);
	OBJ_FREE(refresher);
}
