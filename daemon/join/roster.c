/* SPDX-License-Identifier: Apache-2.0
 *
 * roster: the table is {"edges": {ID: ENTRY}, "gtms": {ID: ENTRY}}, in the file and in gossip. GTMs
 * keep the union, with the later admission of each member. Each GTM decides from its own view
 * whether a member is gone.
 */
#include "daemon/join/roster.h"

#include <pthread.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json_fields.h"
#include "core/conf/conf_compare.h"
#include "core/conf/conf_derive.h"
#include "core/conf/conf_layers.h"
#include "core/state/saved_state.h"
#include "daemon/feature/feature.h"
#include "daemon/feature/feature_hooks.h"

enum {
	GRACE_S = 3600, /* a member that has shut down still counts, so a restart changes nothing */
	KEPT_S = 31 * 86400,  /* it may return with its certificate */
	RESERVE_BYTES = 2048, /* for later GTMs, and for the times at which members go */
	STEP_MS = 1000,
	RETRY_MS = 10000,
};

/* The fields of an entry, which is a list. A GTM has its name in place of the region. */
enum { AT_NAME, AT_ADMITTED_S, AT_GONE_S, AT_ADDRESSES };

static const char *const roster_parts[] = { "edges", "gtms" };

static struct {
	const struct feature_env *env;
	json_t *table; /* NULL: the feature is off */
	uint64_t records_hash, saved_hash, stamp, requested_stamp;
	mono_t retry_at;
	struct loop_timer timer;
	pthread_mutex_t lock;
	json_t *summary; /* under `lock` */
} roster = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- entries ---- */

static const char *entry_name(const json_t *entry)
{
	return json_string_value(json_array_get(entry, AT_NAME));
}

static int64_t entry_time_s(const json_t *entry, size_t field)
{
	return json_integer_value(json_array_get(entry, field));
}

/* A time at which a member must have gone, so that it no longer counts. */
static int64_t long_gone_s(int64_t gone_s, int64_t now_s)
{
	return MIN(gone_s ?: now_s, now_s - GRACE_S);
}

static bool entry_is_valid(json_t *entry, int64_t now_s)
{
	json_int_t admitted_s, gone_s;
	const char *name;
	json_t *addresses;
	struct addr ip;

	if (json_unpack(entry, "[sIIo]", &name, &admitted_s, &gone_s, &addresses) < 0 ||
	    !certificate_name_ok(span_str(name)) || MIN(admitted_s, gone_s) < 0 ||
	    MAX(admitted_s, gone_s) - CERTIFICATE_CLOCK_SLACK_S > now_s)
		return false;
	JSON_EACH (text, addresses) {
		if (!addr_parse_ip(span_str(json_string_value(text)), &ip) || addr_is_any(&ip))
			return false;
	}
	return json_array_size(addresses) && json_array_size(addresses) <= MEMBER_MAX_ADDRESSES;
}

/* Returns whether the entry has changed. */
static bool set_roster_entry(json_t *part, const struct member_id *id, const char *name,
			     json_t *addresses)
{
	const struct member_id_text key = member_id_text(id);
	const json_t *old = json_object_get(part, key.at);
	const int64_t now_s = loop_wall_s(roster.env->loop);

	if (old && (strcmp(entry_name(old), name) != 0 ||
		    json_equal(json_array_get(old, AT_ADDRESSES), addresses)))
		return false;
	CLEANUP(json_drop)
	json_t *entry = json_pack("[sIiO]", name,
				  (json_int_t)MAX(now_s, entry_time_s(old, AT_ADMITTED_S) + 1), 0,
				  addresses);

	return entry_is_valid(entry, now_s) && json_object_set(part, key.at, entry) == 0;
}

/* The members in an outdated table may have gone long ago, so each counts only once it is live. */
static void merge_roster(json_t *table, struct span text, bool is_outdated, int64_t now_s)
{
	char why[160];
	CLEANUP(json_drop)
	json_t *other =
		text.len ? json_from(text, GOSSIP_RECORD_MAX_BYTES, why, sizeof(why)) : NULL;
	struct member_id id;
	const char *key;
	json_t *entry;

	for (size_t i = 0; i < ARRAY_LEN(roster_parts); i++) {
		json_t *part = conf_derive_object(table, roster_parts[i]);

		json_object_foreach (json_object_get(other, roster_parts[i]), key, entry) {
			if (!member_id_parse(key, &id) || !entry_is_valid(entry, now_s))
				continue;
			if (entry_time_s(entry, AT_ADMITTED_S) <=
			    entry_time_s(json_object_get(part, key), AT_ADMITTED_S))
				continue;
			if (is_outdated)
				json_integer_set(
					json_array_get(entry, AT_GONE_S),
					long_gone_s(entry_time_s(entry, AT_GONE_S), now_s));
			json_object_set(part, key, entry);
		}
	}
}

/* ---- the summary ---- */

static int compare_roster_entries(const void *left, const void *right)
{
	const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
	int64_t a_s = entry_time_s(a, AT_ADMITTED_S), b_s = entry_time_s(b, AT_ADMITTED_S);

	return strcmp(entry_name(a), entry_name(b))
		       ?: (a_s < b_s) - (a_s > b_s)
		       ?: strcmp(json_string_value(json_array_get(json_array_get(a, AT_ADDRESSES), 0)),
				 json_string_value(json_array_get(json_array_get(b, AT_ADDRESSES), 0)));
}

/* While no member is listed, those that went last still count: they are the last known. */
static json_t *list_current_entries(json_t *part, int64_t now_s)
{
	CLEANUP(json_drop) json_t *current = json_array();
	int64_t latest_s = 0;
	const char *key;
	json_t *entry;

	json_object_foreach (part, key, entry)
		latest_s = MAX(latest_s, entry_time_s(entry, AT_GONE_S) ?: now_s);
	json_object_foreach (part, key, entry) {
		if ((entry_time_s(entry, AT_GONE_S) ?: now_s) > latest_s - GRACE_S)
			json_array_append(current, entry);
	}
	return list_sorted(current, compare_roster_entries);
}

static json_t *summarize_roster(const json_t *table, int64_t now_s)
{
	json_t *summary = json_object();

	for (size_t i = 0; i < ARRAY_LEN(roster_parts); i++) {
		json_t *names = conf_derive_object(summary, roster_parts[i]);
		const bool are_gtms = i > 0;
		CLEANUP(json_drop)
		json_t *entries =
			list_current_entries(json_object_get(table, roster_parts[i]), now_s);

		JSON_EACH (entry, entries) {
			if (are_gtms && json_object_get(names, entry_name(entry)))
				continue; /* it was replaced */
			json_array_extend(conf_derive_list(names, entry_name(entry)),
					  json_array_get(entry, AT_ADDRESSES));
		}
	}
	return summary;
}

uint64_t roster_stamp(const json_t *summary)
{
	CLEANUP(free_drop) char *text = json_dumps(summary, JSON_COMPACT);

	return hash_fixed(span_str(text), 0) | 1;
}

json_t *roster_read(const char *state_dir)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, GOSSIP_RECORD_MAX_BYTES);
	pthread_mutex_lock(&roster.lock);
	json_t *summary = json_deep_copy(roster.summary);
	pthread_mutex_unlock(&roster.lock);
	if (summary)
		return summary;
	CLEANUP(json_drop) json_t *table = json_object();

	if (state_dir && small_file_path(state_dir, ROSTER_FILE, path) == 0 &&
	    small_file_check_regular(path) == 0 && state_file_load(&state_json, path, &text) == 0)
		merge_roster(table, buf_span(&text), false, time(NULL));
	return summarize_roster(table, time(NULL));
}

static void share_roster_summary(json_t *summary)
{
	pthread_mutex_lock(&roster.lock);
	json_decref(roster.summary);
	roster.summary = summary;
	pthread_mutex_unlock(&roster.lock);
}

/* ---- following the cluster ---- */

static bool was_forgotten_dead(const struct view *view, const struct member_id *id)
{
	for (size_t i = view->n_members; i < view->n_members + view->n_forgotten; i++) {
		if (member_id_equal(&view->members[i].id, id))
			return view->members[i].state == MEMBER_DEAD;
	}
	return false;
}

/* Returns the time at which the member went. 0: it is listed, even if as dead. */
static int64_t member_gone_s(const struct view *view, const struct member_id *id, int64_t gone_s,
			     int64_t now_s)
{
	const struct view_member *member = view_member_by_id(view, id);

	if (member && member->state != MEMBER_LEFT)
		return member_is_known_live(member) ? 0 : gone_s;
	if (was_forgotten_dead(view, id))
		return long_gone_s(gone_s, now_s);
	if (gone_s || view->is_incomplete || view->is_isolated)
		return gone_s;
	return now_s;
}

static void follow_members(json_t *part, const struct view *view, int64_t now_s)
{
	struct member_id id;
	const char *key;
	json_t *entry;
	void *next;

	json_object_foreach_safe (part, next, key, entry) {
		MUST(member_id_parse(key, &id));
		int64_t gone_s = member_gone_s(view, &id, entry_time_s(entry, AT_GONE_S), now_s);

		if (member_ids_contain(view->evicted, &id) || (gone_s && gone_s < now_s - KEPT_S))
			json_object_del(part, key);
		else
			json_integer_set(json_array_get(entry, AT_GONE_S), gone_s);
	}
}

/* Also those of dead and replaced GTMs, which the edges still relay. They tell a restored GTM who
 * has joined since its backup. */
static void merge_published_rosters(const struct view *view, int64_t now_s)
{
	const size_t n = view->n_members + view->n_forgotten;
	uint64_t hash = 0;

	for (size_t i = 0; i < n; i++) {
		if (view->members[i].records[RECORD_ROSTER].len)
			hash = hash_fixed(view->members[i].records[RECORD_ROSTER], hash);
	}
	if (hash == roster.records_hash)
		return;
	roster.records_hash = hash;
	for (size_t i = 0; i < n; i++) {
		if (!member_ids_contain(view->evicted, &view->members[i].id))
			merge_roster(roster.table, view->members[i].records[RECORD_ROSTER],
				     i >= view->n_members, now_s);
	}
}

static void follow_view(const struct view *view, int64_t now_s)
{
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!(member->roles & ROLE_GTM) || member->is_indirect)
			continue;
		if (!member_is_known_live(member))
			continue;
		CLEANUP(json_drop)
		json_t *addresses = json_pack("[s]", addr_ip_text(&member->gossip_addr, ip));

		(void)set_roster_entry(json_object_get(roster.table, "gtms"), &member->id,
				       member->name, addresses);
	}
	merge_published_rosters(view, now_s);
	for (size_t i = 0; i < ARRAY_LEN(roster_parts); i++)
		follow_members(json_object_get(roster.table, roster_parts[i]), view, now_s);
}

/* Drops the edge that has been gone longest, or else the one that was admitted last. */
static bool drop_one_edge(json_t *edges)
{
	const char *key, *worst = NULL;
	int64_t worst_rank = INT64_MAX;
	json_t *entry;

	json_object_foreach (edges, key, entry) {
		int64_t rank = entry_time_s(entry, AT_GONE_S)
				       ?: INT64_MAX - entry_time_s(entry, AT_ADMITTED_S);

		if (rank < worst_rank || (rank == worst_rank && worst && strcmp(key, worst) < 0)) {
			worst = key;
			worst_rank = rank;
		}
	}
	return worst && json_object_del(edges, worst) == 0;
}

static bool encode_roster(void *arg, struct buf *text)
{
	(void)arg;
	while (json_dumpb(roster.table, NULL, 0, JSON_COMPACT) >= GOSSIP_RECORD_MAX_BYTES &&
	       drop_one_edge(json_object_get(roster.table, "edges")))
		;
	json_into(text, roster.table);
	return true;
}

static int decode_roster(void *arg, struct span text)
{
	(void)arg;
	merge_roster(roster.table, text, false, loop_wall_s(roster.env->loop));
	return 0;
}

static struct saved_state roster_file = {
	.name = ROSTER_FILE,
	.place = SAVED_IN_STATE,
	.file = &state_json,
	.max_bytes = GOSSIP_RECORD_MAX_BYTES,
	.merges = true,
	.encode = encode_roster,
	.decode = decode_roster,
	.unsaved = { LOG_LEVEL_ERROR, "roster.unsaved",
		     "cannot save the members' addresses; after a restart, this GTM needs another "
		     "to learn them" },
};

static void publish_roster(void)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, GOSSIP_RECORD_MAX_BYTES);
	(void)encode_roster(NULL, &text);
	if (!text.failed) /* the next step repeats it */
		(void)cluster_report_record(*roster.env->cluster, RECORD_ROSTER, buf_span(&text));
	const uint64_t hash = hash_fixed(buf_span(&text), 0);

	if (hash != roster.saved_hash)
		saved_state_changed(&roster_file);
	roster.saved_hash = hash;
	json_t *summary = summarize_roster(roster.table, loop_wall_s(roster.env->loop));

	roster.stamp = roster_stamp(summary);
	share_roster_summary(summary);
}

static void reload_if_outdated(void)
{
	const uint64_t used = conf_derived_from(reload_running_conf(roster.env->reload));
	const mono_t now = loop_now(roster.env->loop);

	if (!used || used == roster.stamp ||
	    (roster.stamp == roster.requested_stamp && mono_before(now, roster.retry_at)))
		return;
	roster.requested_stamp = roster.stamp;
	roster.retry_at = mono_add_ms(now, RETRY_MS);
	LOG_INFO("roster.changed");
	reload_request(roster.env->reload);
}

static void on_roster_timer(void *arg)
{
	const struct feature_env *env = roster.env;

	(void)arg;
	loop_timer_set(&roster.timer, mono_add_ms(loop_now(env->loop), STEP_MS));
	if (!*env->cluster || !*env->view)
		return;
	follow_view(*env->view, loop_wall_s(env->loop));
	publish_roster();
	reload_if_outdated();
}

/* Edges that no longer count take no room, because drop_one_edge() drops them first. */
static bool roster_is_overfull(void)
{
	const int64_t now_s = loop_wall_s(roster.env->loop);
	size_t n_bytes = json_dumpb(roster.table, NULL, 0, JSON_COMPACT);
	const char *key;
	json_t *entry;

	json_object_foreach (json_object_get(roster.table, "edges"), key, entry) {
		if ((entry_time_s(entry, AT_GONE_S) ?: now_s) <= now_s - GRACE_S)
			n_bytes -= strlen("\"\":,") + strlen(key) +
				   json_dumpb(entry, NULL, 0, JSON_COMPACT);
	}
	return n_bytes > GOSSIP_RECORD_MAX_BYTES - RESERVE_BYTES;
}

/* Counts the written and the derived ones. */
static size_t count_regions(const struct conf *conf)
{
	const struct conf_key *key = roster.env->hooks->root_section->keys;

	for (; strcmp(key->name, "regions") != 0; key++)
		MUST(key[1].type != CONF_TYPE_END);
	return *(const size_t *)(const void *)((const char *)conf_root(conf) + key->n_offset);
}

/* A region without edges is not derived yet, but is expected to be if all others are. Otherwise
 * `regions` is written, and a written list is complete. */
static bool region_needs_roster(const char *region)
{
	const struct conf *conf = reload_running_conf(roster.env->reload);
	const json_t *derived = conf_derived(conf);
	const size_t n_derived = json_array_size(json_object_get(derived, "regions"));
	const struct view *view = *roster.env->view;

	if (conf_compare_item(derived, "regions", region))
		return true;
	for (size_t i = 0; i < view->n_members; i++) {
		if ((view->members[i].roles & ROLE_EDGE) &&
		    strcmp(view->members[i].region, region) == 0)
			return false;
	}
	return n_derived > 0 && n_derived == count_regions(conf);
}

bool roster_admit(const struct certificate *edge, json_t *addresses)
{
	const struct member_id_text key = member_id_text(&edge->id);
	json_t *edges = json_object_get(roster.table, "edges");
	CLEANUP(json_drop) json_t *old = json_incref(json_object_get(edges, key.at));

	if (!edges || edge->roles != ROLE_EDGE ||
	    !set_roster_entry(edges, &edge->id, edge->region, addresses))
		return true;
	if (!roster_is_overfull()) {
		publish_roster();
		return true;
	}
	if (old)
		json_object_set(edges, key.at, old);
	else
		json_object_del(edges, key.at);
	return !region_needs_roster(edge->region);
}

json_t *roster_table(void)
{
	return roster.table;
}

/* ---- the feature ---- */

static int roster_open(const struct feature_env *env, void **ret_state)
{
	if (env->role != ROLE_GTM || !conf_is_managed(env->conf))
		return 0;
	roster.env = env;
	roster.table = json_pack("{s:{}, s:{}}", "edges", "gtms");
	if (!roster.table)
		return err_new(-ENOMEM);
	loop_timer_init(&roster.timer, env->loop, on_roster_timer, NULL);
	*ret_state = &roster;
	return 0;
}

static int roster_joined(void *arg)
{
	(void)saved_state_open(&roster_file, arg);
	loop_timer_set(&roster.timer, loop_now(roster.env->loop));
	return 0;
}

static void roster_close(void *arg)
{
	(void)arg;
	loop_timer_stop(&roster.timer);
	saved_state_close(&roster_file);
	json_decref(TAKE(roster.table));
	share_roster_summary(NULL);
}

extern const struct feature roster_feature;
const struct feature roster_feature = {
	.open = roster_open,
	.joined = roster_joined,
	.close = roster_close,
};
