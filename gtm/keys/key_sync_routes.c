/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_routes: serves the index and the key sets to other GTMs and to backups, and releases a
 * lost GTM.
 */
#include "cluster/identity/key_file_format.h"
#include "gtm/keys/key_sync_priv.h"

enum { INDEX_PAGE_ZONES = 250, FULL_PAGE_BYTES = SECRET_TRANSFER_MAX_BYTES - KEY_SET_MAX_BYTES };

static const struct secret_audience gtms_only = { .roles = ROLE_GTM };

static int64_t query_number(const struct admin_request *request, const char *name)
{
	uint64_t value;

	return span_to_u64(span_str(admin_query(request, name)), INT64_MAX, &value) ? (int64_t)value
										    : 0;
}

static struct synced_zone *synced_zone_at(const struct key_sync *sync, uint64_t i)
{
	struct synced_zone *zone = sync->zones;

	for (; zone && i > 0; i--)
		zone = zone->hh.next;
	return zone;
}

static void poll_caller_back(struct key_sync *sync, const struct admin_request *request)
{
	if (!request->caller.member || !(request->caller.roles & ROLE_GTM))
		return;
	key_sync_update_roster(sync);
	KEY_PEERS_EACH (peer, sync) {
		if (strcmp(peer->gtm.name, request->caller.member) != 0 ||
		    number_at(peer->index, "version") == query_number(request, "own"))
			continue;
		peer->poll_at = MONO_ZERO;
		if (admin_query(request, "awaited"))
			peer->quiet_until = MONO_ZERO;
		key_sync_soon(sync);
	}
}

static void on_key_index_route(struct admin_request *request, void *arg)
{
	struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	const struct synced_zone *zone = synced_zone_at(sync, query_number(request, "from"));

	if (admin_query(request, "own"))
		poll_caller_back(sync, request);
	key_sync_update_version(sync);
	if (query_number(request, "known") == sync->version) {
		admin_reply_json(request, json_object());
		return;
	}
	json_t *rows = json_object();
	for (size_t n = 0; zone && n < INDEX_PAGE_ZONES; n++, zone = zone->hh.next)
		json_object_set_new(rows, zone->name,
				    json_pack("{s:I, s:I, s:I}", "use",
					      (json_int_t)zone->report.use, "stored",
					      (json_int_t)zone->report.stored, "served",
					      (json_int_t)zone->report.served));
	admin_reply_json(request,
			 json_pack("{s:I, s:b, s:b, s:b, s:b, s:o, s:o, s:b}", "version",
				   (json_int_t)sync->version, "is_reading", sync->has_unread_zones,
				   "is_provisional", *sync->setup.is_provisional, "is_in_doubt",
				   sync->is_in_doubt, "has_synced", sync->has_synced, "gtms",
				   gtm_roster_to_json(&sync->roster), "zones", rows, "has_more",
				   zone != NULL));
}

/* Reads the key set file if that is current, because the key directory may be large or remote.
 * Returns NULL if there are no keys. */
static json_t *stored_set_json(const struct key_sync *sync, const struct synced_zone *zone)
{
	const struct gtm_zone_conf file =
		key_store_unsigned_zone((*sync->setup.config)->gtm, zone->name);
	bool needs_dir = zone->conf && (zone->is_dirty || zone->error || !zone->report.stored);
	CLEANUP(key_set_fini) struct key_set set = { 0 };
	CLEANUP(buf_fini) struct buf errors;
	uint8_t wire[ZONE_MAX_NAME];

	buf_init(&errors, KEY_STORE_MAX_ERROR_BYTES);
	int r = key_store_read(needs_dir ? zone->conf : &file, &errors, &set);
	if (r == 0 && zone->conf && !needs_dir && !key_set_digest(&set)) {
		key_set_fini(&set);
		r = key_store_read(zone->conf, &errors, &set);
	}
	if (r < 0 || !key_set_digest(&set))
		return NULL;
	return key_set_to_json(&set, span_of(wire, zone_name_from_text(zone->name, wire)));
}

static bool is_key_page_full(const json_t *page)
{
	return json_dumpb(page, NULL, 0, JSON_COMPACT) >= FULL_PAGE_BYTES;
}

static void reply_with_keys(struct admin_request *request, const json_t *root)
{
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, SECRET_TRANSFER_MAX_BYTES);
	json_into(&text, root);
	if (text.failed)
		admin_reply_json(request, NULL);
	else
		secret_transfer_reply(request, buf_span(&text));
}

static void on_key_pull_route(struct admin_request *request, void *arg)
{
	struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	struct span names = secret_transfer_args(request), line;
	CLEANUP(json_drop) json_t *sets = json_object();
	char name[4 * ZONE_MAX_NAME];

	if (!secret_transfer_accept(request, &gtms_only))
		return;
	for (size_t n = 0; n < KEY_SYNC_BATCH_ZONES && !is_key_page_full(sets) &&
			   span_cut(&names, '\n', &line) && line.len;
	     n++) {
		snprintf(name, sizeof(name), "%.*s", SPAN_FMT(line));
		const struct synced_zone *zone = key_sync_zone(sync, name, false);
		if (zone)
			json_object_set_new(sets, zone->name, stored_set_json(sync, zone));
	}
	reply_with_keys(request, sets);
}

/* False if the backup would lack current keys. */
static bool export_key_set(const struct key_sync *sync, const struct synced_zone *zone,
			   json_t *files)
{
	const struct gtm_signing *signing = key_sync_signing(sync, zone);
	CLEANUP(json_drop) json_t *set = stored_set_json(sync, zone);
	CLEANUP(secret_buf_fini) struct buf text;
	char name[DNSKEY_PREFIX_MAX];

	buf_init(&text, KEY_SET_MAX_BYTES);
	if (!set || (signing && signing->base.is_withheld))
		return !signing;
	json_into(&text, set);
	return json_object_set_new(files, key_store_file_name(zone->name, name),
				   json_string(buf_text(&text))) == 0;
}

static void on_key_export_route(struct admin_request *request, void *arg)
{
	const struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	CLEANUP(json_drop) json_t *files = json_object();
	char text[PROBLEM_MAX_TEXT_BYTES];
	uint64_t i;

	if (!secret_transfer_accept(request, &gtms_only))
		return;
	if (!span_to_u64(secret_transfer_args(request), UINT32_MAX, &i)) {
		admin_fail(request, 400, "expected 0, or `next` of the previous page");
		return;
	}
	const struct synced_zone *zone = synced_zone_at(sync, i);
	for (; zone && !is_key_page_full(files); zone = zone->hh.next, i++) {
		if (export_key_set(sync, zone, files))
			continue;
		snprintf(
			text, sizeof(text),
			"this GTM lacks the current DNSSEC keys of zone %s; see meridianctl status",
			zone->name);
		admin_fail(request, 503, text);
		return;
	}
	CLEANUP(json_drop)
	json_t *page = json_pack("{s:O, s:o}", "files", files, "next",
				 zone ? json_integer((json_int_t)i) : json_null());
	reply_with_keys(request, page);
}

static void on_key_forget_route(struct admin_request *request, void *arg)
{
	struct key_sync *sync = OBJ_CAST(struct key_sync, arg, KEY_SYNC_KIND);
	struct roster_gtm *gtm = gtm_roster_find(&sync->roster, admin_query(request, "gtm") ?: "");
	const struct view *view = sync->setup.daemon->view;

	if (!gtm || !view) {
		admin_fail(request, 404,
			   "this GTM shares DNSSEC keys with no other GTM of that name");
		return;
	}
	const struct view_member *member = view_member_by_id(view, &gtm->id);
	if (member && member_is_known_live(member)) {
		admin_fail(request, 409, "that GTM is alive; stop it first");
		return;
	}
	gtm_roster_release(gtm);
	key_sync_commit_roster();
	key_sync_soon(sync);
}

void key_sync_add_routes(struct key_sync *sync)
{
	struct admin *admin = sync->setup.daemon->admin;
	admin_route_add(admin, "/dnssec/index", ADMIN_GET, on_key_index_route, sync, "");
	admin_route_add(admin, "/dnssec/pull", ADMIN_POST, on_key_pull_route, sync, "");
	admin_route_add(admin, "/dnssec/export", ADMIN_POST, on_key_export_route, sync, "");
	admin_route_add(admin, "/dnssec/forget", ADMIN_POST, on_key_forget_route, sync,
			"?gtm=NAME: lets key rollovers continue without a stopped GTM");
	admin_route_share(admin, "/dnssec/index", ROLE_GTM);
	admin_route_share(admin, "/dnssec/pull", ROLE_GTM);
}
