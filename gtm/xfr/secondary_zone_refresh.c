/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_zone_refresh: a zone file's mtime is the last confirmation by a primary, so it survives
 * a restart.
 */
#include "gtm/xfr/secondary_zone_refresh.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "daemon/problems/expiry.h"
#include "gtm/conf/transfers_conf.h"
#include "gtm/xfr/xfr_load.h"
#include "gtm/zone/wire.h"

enum {
	MIN_WAIT_S = 2,
	RETRY_S = 60, /* until an SOA provides the value */
	TIMES_BYTES = 20,
	MAX_BUSY = 32, /* concurrent zones per primary; name servers limit this too */
	N_LANES = 64,
};

/* The primaries whose addresses share a hash. An unresponsive one does not delay other lanes. */
struct primary_lane {
	size_t n_busy;
	TAILQ_HEAD(, secondary_zone) waiting;
};

struct secondary_zone {
	TAILQ_ENTRY(secondary_zone) link; /* in lane->waiting */
	struct zone_refresh *refresh;
	const struct xfr_rule *rule;
	const char *file;
	uint32_t n_notifies; /* already handled */
	size_t next_primary;
	bool is_loaded; /* the zone has data, and these SOA values: */
	uint32_t serial, refresh_s, retry_s, expire_s;
	int64_t confirmed_s; /* Unix time */
	struct xfr_in *xfr;  /* NULL: none in progress */
	bool wants_axfr;     /* IXFR failed */
	/* Set while the zone waits for a primary, is transferred or is loaded; else NULL. */
	struct primary_lane *lane;
	struct loop_timer timer;
};

struct zone_refresh {
	uint32_t kind;
	struct zone_refresh_setup setup;
	struct notify_wakeup wakeup;
	struct gtm_config *config;    /* a reference: rules and names are borrowed from it */
	struct secondary_zone *zones; /* owned */
	size_t n;
	struct primary_lane lanes[N_LANES];
	struct problem_source problems;
};

#define ZONE_REFRESH_KIND OBJ_KIND('f', 'l', 'l', 'w')

static const char *secondary_name(const struct secondary_zone *zone, char text[ZONE_MAX_NAME * 4])
{
	return zone_name_to_text(zone->rule->zone, text, (size_t)ZONE_MAX_NAME * 4);
}

static int64_t refresh_now_s(const struct secondary_zone *zone)
{
	return loop_wall_s(zone->refresh->setup.loop);
}

static void schedule_refresh(struct secondary_zone *zone, uint32_t wait_s)
{
	struct loop *loop = zone->refresh->setup.loop;

	loop_timer_set(&zone->timer,
		       mono_add_ms(loop_now(loop), MAX(wait_s, (uint32_t)MIN_WAIT_S) * MS_PER_S));
}

/* ---- concurrency limit ---- */

/* Returns false if the lane is full; the zone is then queued. */
static bool acquire_lane(struct secondary_zone *zone)
{
	const struct xfr_peer *peer = &zone->rule->peers[zone->next_primary];
	uint64_t hash = hash_fixed(addr_ip(&peer->address), 0);

	zone->lane = &zone->refresh->lanes[hash % N_LANES];
	if (zone->lane->n_busy == MAX_BUSY) {
		TAILQ_INSERT_TAIL(&zone->lane->waiting, zone, link);
		return false;
	}
	zone->lane->n_busy++;
	return true;
}

static void release_lane(struct secondary_zone *zone)
{
	struct primary_lane *lane = TAKE(zone->lane);
	struct secondary_zone *next = TAILQ_FIRST(&lane->waiting);

	lane->n_busy--;
	if (!next)
		return;
	TAILQ_REMOVE(&lane->waiting, next, link);
	next->lane = NULL;
	loop_timer_set(&next->timer, loop_now(next->refresh->setup.loop));
}

/* ---- SOA timers ---- */

static void read_soa_timers(struct secondary_zone *zone, const struct zone *loaded)
{
	zone->is_loaded = !zone_is_absent(loaded);
	if (!zone->is_loaded)
		return;
	const struct rrset_wire *soa = zone_node_rrset(zone_first(loaded), DNS_TYPE_SOA);
	const uint8_t *times = soa->bytes + soa->len - TIMES_BYTES;
	zone->serial = wire_get_u32(times);
	zone->refresh_s = wire_get_u32(times + 4);
	zone->retry_s = wire_get_u32(times + 8);
	zone->expire_s = wire_get_u32(times + 12);
}

/* A NOTIFY during the transfer may announce a change that it missed. */
static void confirm_zone(struct secondary_zone *zone)
{
	zone->confirmed_s = refresh_now_s(zone);
	schedule_refresh(zone, *zone->rule->n_notifies == zone->n_notifies ? zone->refresh_s
									   : MIN_WAIT_S);
}

static void expire_zone_if_due(struct secondary_zone *zone)
{
	char name[ZONE_MAX_NAME * 4];
	struct zone *absent;

	if (!zone->is_loaded || refresh_now_s(zone) - zone->confirmed_s <= zone->expire_s ||
	    zone_new_absent(zone->rule->zone, &absent) < 0)
		return;
	LOG_ERROR("zone.expired", kv_str("zone", secondary_name(zone, name)),
		  kv_str("then", "queries get SERVFAIL until a primary answers"));
	zone->is_loaded = false;
	zone->refresh->setup.on_zone(zone->refresh->config, zone->rule->zone_index, absent,
				     zone->refresh->setup.arg);
}

static void report_expiring_zones(struct problem_list *list, void *arg)
{
	const struct zone_refresh *refresh = OBJ_CAST(struct zone_refresh, arg, ZONE_REFRESH_KIND);

	for (size_t i = 0; i < refresh->n; i++) {
		const struct secondary_zone *zone = &refresh->zones[i];
		const struct expiry expiry = { "zone", "no primary has answered; check them",
					       zone->confirmed_s,
					       zone->confirmed_s + zone->expire_s,
					       .now_s = refresh_now_s(zone) };

		if (zone->is_loaded && expiry.now_s > zone->confirmed_s + zone->refresh_s)
			expiry_report(list, &expiry, "Secondary zone %s",
				      refresh->config->gtm->dns.zones[zone->rule->zone_index].name);
	}
}

/* ---- transfers ---- */

/* A reload may have happened meanwhile, and read either version of the file. Returns NULL if the
 * zone no longer has primaries, or uses another file. */
static struct secondary_zone *find_secondary(const struct zone_refresh *refresh,
					     const struct xfr_load *load)
{
	const struct xfr_rules *rules = &refresh->config->transfers.in;
	const struct xfr_rule *rule = xfr_rule_find(rules, load->rule->zone);
	struct secondary_zone *zone = rule ? &refresh->zones[rule - rules->rules] : NULL;

	return zone && strcmp(zone->file, load->conf->file) == 0 ? zone : NULL;
}

static void fall_back_to_axfr(struct secondary_zone *zone, struct span why)
{
	char name[ZONE_MAX_NAME * 4];

	LOG_WARN("zone.difference", kv_str("zone", secondary_name(zone, name)),
		 kv_span("reason", why), kv_str("then", "a full transfer follows"));
	zone->wants_axfr = true;
	schedule_refresh(zone, MIN_WAIT_S);
}

static void try_next_primary(struct secondary_zone *zone)
{
	zone->next_primary = (zone->next_primary + 1) % zone->rule->n_peers;
	expire_zone_if_due(zone);
	/* Tries all primaries in a row, then waits for the retry interval. */
	schedule_refresh(zone, zone->next_primary ? MIN_WAIT_S
			       : zone->is_loaded  ? zone->retry_s
						  : RETRY_S);
}

static void reject_transfer(struct secondary_zone *zone, int r, struct span why)
{
	char name[ZONE_MAX_NAME * 4];

	LOG_ERROR("zone.pull", kv_str("zone", secondary_name(zone, name)),
		  kv_str("file", zone->file), kv_err(r), kv_span("reason", why),
		  kv_str("then", "the previous version stays in use"));
	try_next_primary(zone);
}

static void accept_transfer(struct secondary_zone *zone, struct xfr_load *load)
{
	const struct zone_refresh *refresh = zone->refresh;
	struct zone *loaded = TAKE(load->zone);
	char name[ZONE_MAX_NAME * 4];

	LOG_INFO("zone.pulled", kv_str("zone", secondary_name(zone, name)),
		 kv_uint("serial", zone_serial(loaded)),
		 kv_bool("whole", load->outcome == XFR_IN_FULL));
	zone->wants_axfr = false;
	read_soa_timers(zone, loaded);
	confirm_zone(zone);
	refresh->setup.on_zone(refresh->config, zone->rule->zone_index, loaded, refresh->setup.arg);
}

/* A zone has the indexes of its steered names, which a reload may change. */
static bool has_old_steering(const struct secondary_zone *zone, const struct xfr_load *load)
{
	const struct gtm_config *config = zone->refresh->config;

	return load->config != config &&
	       (load->conf->n_steer || config->gtm->dns.zones[zone->rule->zone_index].n_steer);
}

static void on_xfr_loaded(struct mail *mail, bool dropped)
{
	struct xfr_load *load = CONTAINER_OF(mail, struct xfr_load, job.mail);
	struct secondary_zone *zone = dropped ? NULL : find_secondary(load->arg, load);
	struct span why = buf_span(&load->errors);

	if (zone) {
		if (load->config == zone->refresh->config)
			release_lane(zone);
		if (load->r == 0 && has_old_steering(zone, load))
			fall_back_to_axfr(zone, SPAN_LIT("a reload ran during the transfer"));
		else if (load->r == 0)
			accept_transfer(zone, load);
		else if (load->outcome == XFR_IN_DIFF)
			fall_back_to_axfr(zone, why.len ? why : span_str(err_text(load->r)));
		else
			reject_transfer(zone, load->r, why);
	}
	xfr_load_free(load);
}

static void submit_xfr_load(struct secondary_zone *zone, const struct xfr_in_result *result)
{
	struct zone_refresh *refresh = zone->refresh;
	struct xfr_load *load = NULL;
	int r = xfr_load_new(refresh->config, zone->rule, result, &load);

	if (r == 0) {
		load->job.mail.fn = on_xfr_loaded;
		load->arg = refresh;
		load->ending = refresh->setup.ending;
		r = thread_pool_submit(refresh->setup.pool, &load->job);
		if (r < 0)
			xfr_load_free(load);
	}
	if (r < 0) {
		release_lane(zone);
		reject_transfer(zone, r, SPAN_NONE);
	}
}

static void on_xfr_end(const struct xfr_in_result *result, void *arg)
{
	struct secondary_zone *zone = arg;
	const struct xfr_peer *peer = &zone->rule->peers[zone->next_primary];
	char name[ZONE_MAX_NAME * 4], address[ADDR_TEXT_MAX];

	zone->xfr = NULL;
	switch (result->outcome) {
	case XFR_IN_FULL:
	case XFR_IN_DIFF:
		submit_xfr_load(zone, result);
		return;
	case XFR_IN_SAME:
		release_lane(zone);
		(void)disk_touch(zone->file);
		confirm_zone(zone);
		return;
	case XFR_IN_FAILED:
		release_lane(zone);
		if (!result->was_ixfr)
			break;
		fall_back_to_axfr(zone, span_str(result->why));
		return;
	}
	LOG_WARN("zone.primary", kv_str("zone", secondary_name(zone, name)),
		 kv_str("primary", addr_text(&peer->address, address)),
		 kv_str("reason", result->why));
	try_next_primary(zone);
}

static void query_primary(void *arg)
{
	struct secondary_zone *zone = arg;
	const struct xfr_peer *peer = &zone->rule->peers[zone->next_primary];
	const struct xfr_in_conf conf = {
		.loop = zone->refresh->setup.loop,
		.zone = zone->rule->zone,
		.primary = peer->address,
		.key = peer->key,
		.has_zone = zone->is_loaded,
		.serial = zone->serial,
		.force_axfr = zone->wants_axfr,
	};

	if (zone->lane || !acquire_lane(zone))
		return;
	zone->n_notifies = *zone->rule->n_notifies;
	int r = xfr_in_start(&conf, on_xfr_end, zone, &zone->xfr);
	if (r < 0) {
		const struct xfr_in_result failed = { .outcome = XFR_IN_FAILED,
						      .why = err_text(r) };
		on_xfr_end(&failed, zone);
	}
}

static void on_notify_wakeup(struct mail *mail, bool dropped)
{
	struct zone_refresh *refresh = CONTAINER_OF(mail, struct zone_refresh, wakeup.mail);

	if (dropped)
		return;
	atomic_store(&refresh->wakeup.is_pending, false);
	for (size_t i = 0; i < refresh->n; i++) {
		struct secondary_zone *zone = &refresh->zones[i];
		if (*zone->rule->n_notifies != zone->n_notifies)
			query_primary(zone);
	}
}

/* ---- reload ---- */

static void drop_secondaries(struct zone_refresh *refresh)
{
	for (size_t i = 0; i < refresh->n; i++) {
		loop_timer_stop(&refresh->zones[i].timer);
		xfr_in_cancel(refresh->zones[i].xfr);
	}
	free(refresh->zones);
	gtm_config_unref(refresh->config);
	refresh->zones = NULL;
	refresh->config = NULL;
	refresh->n = 0;
	for (size_t i = 0; i < N_LANES; i++) {
		refresh->lanes[i].n_busy = 0;
		TAILQ_INIT(&refresh->lanes[i].waiting);
	}
}

static void init_secondary(struct zone_refresh *refresh, struct secondary_zone *zone,
			   const struct xfr_rule *rule)
{
	const struct gtm_config *config = refresh->config;
	struct stat file;

	*zone = (struct secondary_zone){ .refresh = refresh,
					 .rule = rule,
					 .file = config->gtm->dns.zones[rule->zone_index].file };
	loop_timer_init(&zone->timer, refresh->setup.loop, query_primary, zone);
	read_soa_timers(zone, zone_set_at(config->zones, rule->zone_index));
	if (disk_stat(zone->file, &file) == 0)
		zone->confirmed_s = file.st_mtime;
	expire_zone_if_due(zone);
	loop_timer_set(&zone->timer, loop_now(refresh->setup.loop));
}

int zone_refresh_watch(struct zone_refresh *refresh, struct gtm_config *config)
{
	const struct xfr_rules *rules = &config->transfers.in;
	struct secondary_zone *zones = calloc(rules->n + 1, sizeof(*zones));

	if (!zones)
		return err_new(-ENOMEM);
	drop_secondaries(refresh);
	refresh->config = gtm_config_ref(config);
	refresh->zones = zones;
	refresh->n = rules->n;
	for (size_t i = 0; i < rules->n; i++)
		init_secondary(refresh, &zones[i], &rules->rules[i]);
	return 0;
}

struct notify_wakeup *zone_refresh_wakeup(struct zone_refresh *refresh)
{
	return &refresh->wakeup;
}

int zone_refresh_new(const struct zone_refresh_setup *setup, struct zone_refresh **ret_refresh)
{
	struct zone_refresh *refresh = OBJ_NEW(struct zone_refresh, ZONE_REFRESH_KIND);

	if (!refresh)
		return err_new(-ENOMEM);
	refresh->setup = *setup;
	refresh->wakeup.mailbox = setup->mailbox;
	refresh->wakeup.mail.fn = on_notify_wakeup;
	refresh->problems = (struct problem_source){ .fn = report_expiring_zones, .arg = refresh };
	problem_source_add(&refresh->problems);
	*ret_refresh = refresh;
	return 0;
}

void zone_refresh_free(struct zone_refresh *refresh)
{
	if (!refresh)
		return;
	drop_secondaries(refresh);
	problem_source_remove(&refresh->problems);
	OBJ_FREE(refresh);
}
