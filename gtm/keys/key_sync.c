/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync: each round compares the zones on disk, in service and at the other GTMs, and starts the
 * work that is due.
 */
#include "core/conf/conf_confine_paths.h"
#include "core/state/saved_state.h"
#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/keys/key_sync_priv.h"

enum {
	ROUND_MS = 1000,
	MEET_MS = 2000, /* for a new process to meet the other GTMs */
	DOUBT_AFTER_S = 24 * 3600,
	CLOCK_STEP_S = 60,
	SAVE_EVERY_S = 3600,
	MAX_ZONES = 1 << 20,
};

void key_sync_soon(struct key_sync *sync)
{
	if (sync->setup.daemon->conf.cluster)
		loop_timer_set(&sync->timer, loop_now(sync->setup.loop));
}

static bool key_sync_is_starting(const struct key_sync *sync)
{
	return mono_diff_ms(loop_now(sync->setup.loop), sync->started_at) < MEET_MS;
}

/* ---- the zones ---- */

static void bind_synced_zone(const struct key_sync *sync, struct synced_zone *zone)
{
	const struct gtm_config *config = *sync->setup.config;
	uint8_t wire[ZONE_MAX_NAME];
	const struct zone *served =
		zone_set_exact(config->zones, span_of(wire, zone_name_from_text(zone->name, wire)));
	const struct gtm_zone_conf *conf =
		served ? &config->gtm->dns.zones[zone_index(served)] : NULL;

	zone->conf = conf && conf->dnssec.set ? conf : NULL;
	if (zone->conf)
		zone->report.use = conf->dnssec.is_shared ? KEY_USE_SHARED : KEY_USE_FILES;
	else
		zone->report.use = conf && !conf->n_primaries ? KEY_USE_UNSIGNED : KEY_USE_NONE;
	zone->is_dirty = true;
}

// NOLINTNEXTLINE(readability-function-size): uthash's macros
struct synced_zone *key_sync_zone(struct key_sync *sync, const char *name, bool adds)
{
	char text[4 * ZONE_MAX_NAME];
	uint8_t wire[ZONE_MAX_NAME];
	size_t len = zone_name_from_text(name, wire);
	struct synced_zone *zone;

	if (!len)
		return NULL;
	name = zone_name_to_text(span_of(wire, len), text, sizeof(text));
	len = strlen(name);
	TABLE_FIND(sync->zones, span_of(name, len), zone);
	if (zone || !adds || TABLE_COUNT(sync->zones) == MAX_ZONES)
		return zone;
	zone = calloc(1, sizeof(*zone) + len + 1);
	if (!zone || !TABLE_ADD(sync->zones, span_of(memcpy(zone->name, name, len), len), zone)) {
		free(zone);
		return NULL;
	}
	bind_synced_zone(sync, zone);
	sync->has_unread_zones = true;
	return zone;
}

struct gtm_signing *key_sync_signing(const struct key_sync *sync, const struct synced_zone *zone)
{
	const struct gtm_config *config = *sync->setup.config;

	return zone->conf ? gtm_signing_of(zone_set_at(
				    config->zones, (size_t)(zone->conf - config->gtm->dns.zones)))
			  : NULL;
}

void key_sync_refresh(struct key_sync *sync, const char *name)
{
	struct synced_zone *zone = key_sync_zone(sync, name, true);

	if (!zone)
		return;
	zone->is_dirty = true;
	if (zone->conf) {
		key_sync_signing(sync, zone)->keys.next_s = 0;
		resigner_wake(sync->setup.resigner);
	}
	key_sync_soon(sync);
}

void key_sync_admit(const struct gtm_config *config, const struct zone_set *old,
		    bool is_new_revision)
{
	for (size_t i = 0; i < zone_set_n_zones(config->zones); i++) {
		const struct zone *zone = zone_set_at(config->zones, i);
		struct gtm_signing *signing = gtm_signing_of(zone);

		if (!signing || !signing->keys.is_placeholder)
			continue;
		const struct zone *before = zone_set_exact(old, zone_name(zone));

		if (before && zone_is_signed(before))
			continue;
		if (conf_is_from_bundle(config->conf, &config->gtm->dns.zones[i].dnssec.policy)
			    ? is_new_revision
			    : before && !zone_is_absent(before))
			signing->base.is_withheld = signing->keys.is_placeholder = false;
	}
}

/* ---- outdated keys ---- */

static bool is_step_due(const struct synced_zone *zone, const struct gtm_keys *keys, int64_t now_s)
{
	const struct key_policy policy = gtm_keys_policy(&zone->conf->dnssec);

	return key_policy_is_due(&policy, &keys->keys, now_s);
}

/* True if the operator may have continued the rollover at another GTM. */
static bool awaits_operator(const struct dnskeys *keys, int64_t now_s)
{
	return key_policy_awaits_ds(keys, now_s) || key_policy_awaits_handover(keys, now_s);
}

static void update_served_keys(struct key_sync *sync)
{
	int64_t now_s = loop_wall_s(sync->setup.loop);

	for (struct synced_zone *zone = sync->zones; zone; zone = zone->hh.next) {
		struct gtm_signing *signing = key_sync_signing(sync, zone);

		zone->report.served = 0;
		if (!signing || signing->keys.is_placeholder)
			continue;
		const struct gtm_keys *keys = &signing->keys;
		zone->report.served = keys->served_digest;
		signing->base.is_withheld =
			keys->check == FIRST_KEYS_FOREIGN_DS ||
			(sync->is_in_doubt && zone->report.use == KEY_USE_SHARED &&
			 (key_sync_is_starting(sync) || awaits_operator(&keys->keys, now_s) ||
			  (!keys->is_tentative && is_step_due(zone, keys, now_s))));
	}
}

/* Without edges, a GTM that is cut off cannot tell itself from the last one alive. */
static bool has_lost_all_members(const struct view *view)
{
	bool has_edges = false;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		if (member_id_equal(&member->id, &view->self))
			continue;
		if (member_is_known_live(member))
			return false;
		has_edges |= member->roles == ROLE_EDGE && member->state != MEMBER_LEFT;
	}
	return has_edges;
}

/* `is_settled`: this GTM serves all that it can get from the GTMs that answer. */
static void update_doubt(struct key_sync *sync, const struct view *view, bool is_settled)
{
	bool all_answer = true, any_answers = false, is_vouched = false, has_origin = false;
	int64_t now_s = loop_wall_s(sync->setup.loop);

	KEY_PEERS_EACH (peer, sync) {
		bool answers = peer->status == 200 && !flag_at(peer->index, "is_reading");
		all_answer &= answers;
		any_answers |= answers;
		is_vouched |= answers && !flag_at(peer->index, "is_in_doubt");
		has_origin |= answers && flag_at(peer->index, "has_synced");
	}
	if (all_answer || is_vouched ? is_settled || !sync->is_in_doubt
				     : !sync->is_in_doubt && !has_lost_all_members(view))
		sync->contact_s = now_s;
	if (!sync->has_synced && any_answers && !all_answer && !is_vouched)
		sync->contact_s = 0; /* its keys come from a GTM in doubt */
	sync->is_in_doubt = now_s - sync->contact_s > DOUBT_AFTER_S;
	/* A member without a seed has joined at once, although its cluster may have the keys. */
	if (!sync->has_synced && all_answer && is_settled && !view->is_joining &&
	    view->n_members > 1 && !key_sync_is_starting(sync))
		sync->has_synced = has_origin || !gtm_roster_has_lost(&sync->roster, view);
}

/* ---- rollover steps ---- */

static bool has_confirmed_keys(const struct key_peer *peer, const struct synced_zone *zone)
{
	const struct key_report theirs = key_peer_report(peer, zone);

	if (peer->status != 200 || flag_at(peer->index, "is_reading"))
		return false;
	if (theirs.use != KEY_USE_FILES && theirs.stored != zone->report.stored)
		return false;
	return theirs.use == KEY_USE_NONE || theirs.served == zone->report.served;
}

/* A zone of a revision gets its first keys in key_sync_admit(), or else from the operator. */
static bool wants_key_step(const struct key_sync *sync, const struct synced_zone *zone)
{
	const struct gtm_signing *signing = key_sync_signing(sync, zone);

	if (!signing || zone->report.use != KEY_USE_SHARED)
		return false;
	if (signing->keys.is_placeholder)
		return sync->has_synced && !signing->keys.is_lost &&
		       !conf_is_from_bundle((*sync->setup.config)->conf,
					    &zone->conf->dnssec.policy);
	return is_step_due(zone, &signing->keys, loop_wall_s(sync->setup.loop));
}

/* The GTM with the lowest name takes the step. None is taken while a rollout may be undone. */
static bool may_take_key_step(struct key_sync *sync, struct synced_zone *zone)
{
	bool is_paused = *sync->setup.is_provisional, leads = true;
	const struct key_peer *waits_for = NULL;

	if (!wants_key_step(sync, zone)) {
		zone->waits_for = NULL;
		return false;
	}
	KEY_PEERS_EACH (peer, sync) {
		if (!waits_for && !has_confirmed_keys(peer, zone))
			waits_for = peer;
		is_paused |= peer->status == 200 && flag_at(peer->index, "is_provisional");
		leads &= key_peer_report(peer, zone).use != KEY_USE_SHARED ||
			 strcmp(sync->roster.self, peer->gtm.name) < 0;
	}
	if (!zone->waits_for)
		zone->waits_since = loop_now(sync->setup.loop);
	zone->waits_for = is_paused ? NULL : waits_for;
	return leads && !waits_for && !is_paused && !key_sync_is_starting(sync) &&
	       (sync->has_synced || !sync->setup.daemon->view->is_joining);
}

static bool needs_key_hold(const struct key_sync *sync, const struct synced_zone *zone,
			   const struct gtm_signing *signing)
{
	if (!signing || zone->report.use != KEY_USE_SHARED)
		return false;
	const struct key_policy policy = gtm_keys_policy(&zone->conf->dnssec);
	return key_policy_needs_hold(&policy, &signing->keys.keys, loop_wall_s(sync->setup.loop));
}

/* ---- a round ---- */

static bool merge_pulled_sets(struct key_sync *sync, struct key_peer *peer)
{
	struct key_task tasks[KEY_SYNC_BATCH_ZONES];
	const char *name;
	json_t *set;
	size_t n = 0;

	json_object_foreach (peer->pulled, name, set) {
		struct synced_zone *zone = key_sync_zone(sync, name, false);
		if (zone && n < ARRAY_LEN(tasks))
			tasks[n++] = (struct key_task){ .zone = zone, .pulled = set, .from = peer };
	}
	if (n == 0 || key_job_start(sync, tasks, n) == 0)
		json_decref(TAKE(peer->pulled));
	return n > 0;
}

/* Returns false if the zones in service have the keys that are on disk, and no step is due. */
static bool start_zone_work(struct key_sync *sync)
{
	struct key_task tasks[KEY_SYNC_BATCH_ZONES];
	size_t n = 0;

	sync->has_unread_zones = false;
	for (struct synced_zone *zone = sync->zones; zone; zone = zone->hh.next) {
		struct gtm_signing *signing = key_sync_signing(sync, zone);
		bool takes_step = may_take_key_step(sync, zone);

		sync->has_unread_zones |= zone->is_dirty && !zone->report.stored;
		if (n == ARRAY_LEN(tasks) ||
		    (!zone->is_dirty && mono_before(loop_now(sync->setup.loop), zone->retry_at)))
			continue;
		bool differs = signing && (signing->keys.stored_digest != zone->report.stored ||
					   signing->keys.next_s <= loop_wall_s(sync->setup.loop));
		bool holds = needs_key_hold(sync, zone, signing);
		if (differs || takes_step || holds || zone->is_dirty || zone->error)
			tasks[n++] = (struct key_task){ zone, .takes_step = takes_step && !differs,
							.holds = holds };
	}
	if (n)
		(void)key_job_start(sync, tasks, n); /* the next round tries again */
	return n > 0;
}

static bool serves_stored_keys(const struct key_sync *sync)
{
	for (const struct synced_zone *zone = sync->zones; zone; zone = zone->hh.next) {
		const struct gtm_signing *signing = key_sync_signing(sync, zone);
		if (signing && !zone->error && signing->keys.stored_digest != zone->report.stored)
			return false;
	}
	return true;
}

/* Returns false if nothing is left to do. */
static bool start_key_work(struct key_sync *sync)
{
	KEY_PEERS_EACH (peer, sync) {
		if (merge_pulled_sets(sync, peer))
			return true;
	}
	bool is_busy = false;
	KEY_PEERS_EACH (peer, sync)
		is_busy |= key_peer_pull(peer);
	return start_zone_work(sync) || is_busy || !serves_stored_keys(sync);
}

void key_sync_update_version(struct key_sync *sync)
{
	uint64_t flags = sync->is_in_doubt << 3 | sync->has_unread_zones << 2 |
			 *sync->setup.is_provisional << 1 | sync->has_synced;
	uint64_t hash = hash_fixed(
		span_of(sync->roster.gtms, sync->roster.n * sizeof(struct roster_gtm)), flags);

	for (const struct synced_zone *zone = sync->zones; zone; zone = zone->hh.next)
		hash = hash_fixed(span_of(&zone->report, sizeof(zone->report)), hash);
	sync->version = (int64_t)(hash >> 1 | 1);
}

/* The time is rounded, so that it does not change the file in each round. */
static json_t *roster_to_json(void *arg)
{
	const struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	json_int_t contact_s = sync->contact_s - sync->contact_s % SAVE_EVERY_S;

	return json_pack("{s:o, s:I, s:b}", "gtms", gtm_roster_to_json(&sync->roster), "contact",
			 contact_s, "has_synced", sync->has_synced);
}

static int roster_from_json(void *arg, json_t *root)
{
	struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);

	gtm_roster_merge(&sync->roster, json_object_get(root, "gtms"));
	key_peers_follow_roster(sync);
	sync->has_synced = flag_at(root, "has_synced");
	KEY_PEERS_EACH (peer, sync) /* only another GTM can have rolled the keys */
		sync->contact_s = MAX(number_at(root, "contact"), 0LL);
	sync->is_in_doubt = loop_wall_s(sync->setup.loop) - sync->contact_s > DOUBT_AFTER_S;
	return 0;
}

/* It logs no errors: the directory appears with the first job, whose errors are reported. */
static struct saved_state roster_file = {
	.name = "dnssec/gtms",
	.file = &state_json,
	.max_bytes = KEY_SET_MAX_BYTES,
	.merges = true,
	.to_json = roster_to_json,
	.from_json = roster_from_json,
};

void key_sync_update_roster(struct key_sync *sync)
{
	if (!sync->setup.daemon->view)
		return;
	gtm_roster_update(&sync->roster, sync->setup.daemon->view);
	key_peers_follow_roster(sync);
}

void key_sync_commit_roster(void)
{
	(void)saved_state_commit(&roster_file);
}

static void on_key_sync_round(void *arg)
{
	struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	const struct daemon *daemon = sync->setup.daemon;
	bool is_resigning = resigner_is_running(sync->setup.resigner);
	int64_t pause_ms = ROUND_MS;

	key_copy_waits_check(sync);
	if (!LIST_EMPTY(&sync->copy_waits))
		pause_ms = KEY_SYNC_SOON_MS;
	else if (is_resigning)
		pause_ms = KEY_SYNC_SOON_MS + TABLE_COUNT(sync->zones) / 10;
	loop_timer_set(&sync->timer, mono_add_ms(loop_now(sync->setup.loop), pause_ms));
	if (!daemon->cluster || !daemon->view || daemon->phase != DAEMON_SERVING ||
	    !(sync->zones || sync->roster.n))
		return;
	int64_t now_s = loop_wall_s(sync->setup.loop);
	if (llabs(now_s - sync->round_s) > CLOCK_STEP_S) /* signatures may have expired */
		resigner_wake(sync->setup.resigner);
	sync->round_s = now_s;
	key_sync_update_roster(sync);
	update_served_keys(sync);
	bool was_in_doubt = sync->is_in_doubt;
	update_doubt(sync, daemon->view, !sync->has_job && !is_resigning && !start_key_work(sync));
	if (sync->is_in_doubt != was_in_doubt)
		update_served_keys(sync);
	key_sync_update_version(sync);
	saved_state_changed(&roster_file);
	KEY_PEERS_EACH (peer, sync)
		key_peer_poll(peer);
}

/* ---- set-up ---- */

void key_sync_watch(struct key_sync *sync)
{
	const struct gtm_dns_conf *dns = &(*sync->setup.config)->gtm->dns;

	for (struct synced_zone *zone = sync->zones; zone; zone = zone->hh.next)
		bind_synced_zone(sync, zone);
	for (size_t i = 0; i < dns->n_zones; i++) {
		if (dns->zones[i].dnssec.set)
			(void)key_sync_zone(sync, dns->zones[i].name, true);
	}
	update_served_keys(sync);
	key_sync_soon(sync);
}

static void add_stored_zone(const char *name, void *sync)
{
	(void)key_sync_zone(sync, name, true);
}

int key_sync_new(const struct key_sync_setup *setup, struct key_sync **ret_sync)
{
	struct key_sync *sync = OBJ_NEW(struct key_sync, KEY_SYNC_KIND);

	if (!sync)
		return err_new(-ENOMEM);
	sync->setup = *setup;
	sync->started_at = mono_read();
	sync->contact_s = loop_wall_s(setup->loop);
	sync->roster.self = setup->daemon->conf.node->name;
	sync->problems = (struct problem_source){ .fn = key_sync_report_problems, .arg = sync };
	loop_timer_init(&sync->timer, setup->loop, on_key_sync_round, sync);
	problem_source_add(&sync->problems);
	if (setup->daemon->conf.cluster)
		(void)saved_state_open(&roster_file, sync);
	key_store_list(key_store_state((*setup->config)->gtm), add_stored_zone, sync);
	key_sync_watch(sync);
	*ret_sync = sync;
	key_sync_add_routes(sync);
	return 0;
}

void key_sync_free(struct key_sync *sync)
{
	if (!sync)
		return;
	key_copy_waits_cancel(sync);
	struct synced_zone *zone = sync->zones;
	TABLE_CLEAR(sync->zones);
	for (struct synced_zone *next; zone; zone = next) {
		next = zone->hh.next;
		free(zone);
	}
	for (size_t i = 0; i < sync->roster.n; i++)
		key_peer_reset(&sync->peers[i]);
	saved_state_close(&roster_file);
	problem_source_remove(&sync->problems);
	loop_timer_stop(&sync->timer);
	OBJ_FREE(sync);
}
