/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_dnssec: the admin routes /dnssec and /dnssec/ds-seen. They list the signed zones with their
 * keys, DS records and signature expiry, and confirm that the parent publishes a DS record.
 */
#include "gtm/control/admin_dnssec.h"

#include <time.h>

#include "core/admin/admin_page.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "gtm/dnssec/ds_record.h"
#include "gtm/dnssec/key_roles.h"
#include "gtm/dnssec/resign.h"
#include "gtm/zone/wire.h"

static json_t *iso_time_json(time_t time_s)
{
	char text[32];
	struct tm tm;

	strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&time_s, &tm));
	return json_string(text);
}

/* The key's next rollover step and its time; NULL if none is scheduled. */
static const char *next_rollover_step(const struct dnskeys *keys, const struct dnskey *key,
				      int64_t now_s, uint32_t spread_s, int64_t *ret_at_s)
{
	const struct key_times *times = &key->times;
	const struct {
		const char *step;
		int64_t at_s;
	} steps[] = {
		{ "published", times->publish_s },
		{ "signs",
		  MAX(times->activate_s, key_roles_waits_until_s(keys, key, now_s, spread_s)) },
		{ "ds", times->sync_publish_s },
		{ "retired", times->inactive_s },
		{ "removed", times->delete_s },
	};
	const char *next = NULL;

	for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
		if (steps[i].at_s <= now_s || steps[i].at_s == KEY_TIME_PENDING ||
		    (next && steps[i].at_s >= *ret_at_s))
			continue;
		next = steps[i].step;
		*ret_at_s = steps[i].at_s;
	}
	return next;
}

static json_t *dnssec_key_json(const struct dnskeys *keys, const struct dnskey *key,
			       struct span zone, int64_t now_s, uint32_t spread_s)
{
	int64_t next_at_s = 0;
	const char *next = next_rollover_step(keys, key, now_s, spread_s, &next_at_s);

	return json_pack("{s:i, s:s, s:b, s:s, s:o, s:s?, s:o, s:o}", "tag", key->tag, "algorithm",
			 dnskey_algorithm_text(key), "published", key->is_published, "signs",
			 dnskey_role_text(key), "ds", dnskey_ds_json(key, zone), "next", next,
			 "next_at", next ? iso_time_json(next_at_s) : json_null(), "dnskey",
			 dnskey_handover_json(keys, key));
}

static const char *denial_name(const struct zone_signer *signer)
{
	if (signer->online != SIGN_AHEAD)
		return signer->online == SIGN_MINIMAL ? "minimal" : "compact";
	return signer->denial_type == DNS_TYPE_NSEC3 ? "nsec3" : "nsec";
}

static json_t *signed_zone_json(const struct dnssec_routes *routes, const struct zone *zone,
				int64_t now_s)
{
	const struct gtm_zone_conf *conf = &(*routes->config)->gtm->dns.zones[zone_index(zone)];
	const struct gtm_signing *signing = gtm_signing_of(zone);
	const struct dnskeys *keys = &signing->keys.keys;
	uint32_t spread_s = gtm_keys_policy(&conf->dnssec).key_delay_s;
	bool is_automatic = conf->dnssec.policy != GTM_POLICY_FILES;
	const struct dnskey *awaited = is_automatic ? key_policy_awaits_ds(keys, now_s) : NULL;
	const struct dnskey *handed = is_automatic ? key_policy_awaits_handover(keys, now_s) : NULL;
	json_t *list = json_array();
	char name[1024];

	for (size_t i = 0; i < keys->n && !signing->keys.is_placeholder; i++) {
		const struct dnskey *key = &keys->keys[i];
		json_t *row = dnssec_key_json(keys, key, zone_name(zone), now_s, spread_s);

		if (key->is_ds_withheld)
			json_object_set_new(
				row, "ds_withheld",
				json_string(delegation_watch_withheld(routes->delegations,
								      zone_index(zone), key->tag)));
		json_array_append_new(list, row);
	}
	return json_pack("{s:s, s:s, s:o, s:o, s:o, s:o?, s:b, s:o}", "name",
			 zone_name_to_text(zone_name(zone), name, sizeof(name)), "denial",
			 denial_name(&signing->signer), "signed_until",
			 iso_time_json(zone_signed_until(zone, now_s)), "awaits_ds_of",
			 awaited && awaited->is_for_parent ? json_integer(awaited->tag)
							   : json_null(),
			 "keys", list, "problem", key_sync_explain(routes->key_sync, conf->name),
			 "has_other_signer", keys->has_other_signer, "awaits_handover_of",
			 handed ? json_integer(handed->tag) : json_null());
}

static void on_dnssec_route(struct admin_request *request, void *arg)
{
	const struct dnssec_routes *routes = arg;
	const struct gtm_config *config = *routes->config;
	struct admin_page page;

	if (!admin_page_begin(request, &page))
		return;
	json_t *zones = admin_page_list(&page);
	for (size_t i = 0; i < config->gtm->dns.n_zones; i++) {
		const struct zone *zone = zone_set_at(config->zones, i);
		if (gtm_signing_of(zone) && admin_page_wants(&page))
			admin_page_add(&page, zones, signed_zone_json(routes, zone, time(NULL)));
	}
	admin_page_reply(request, &page, json_pack("{s:o}", "signed_zones", zones));
}

static const struct zone *find_signed_zone(const struct gtm_config *config, const char *name)
{
	uint8_t wire[ZONE_MAX_NAME];
	size_t len = name ? zone_name_from_text(name, wire) : 0;
	const struct zone *zone = zone_set_exact(config->zones, span_of(wire, len));

	return zone && gtm_signing_of(zone) ? zone : NULL;
}

static void on_ds_seen_route(struct admin_request *request, void *arg)
{
	const struct dnssec_routes *routes = arg;
	const struct zone *served = find_signed_zone(*routes->config, admin_query(request, "zone"));
	bool is_handover = admin_query(request, "handover");
	uint64_t tag;

	if (!span_to_u64(span_str(admin_query(request, "key")), UINT16_MAX, &tag)) {
		admin_fail(
			request, 400,
			"key: expected a key tag from 0 to 65535; `meridianctl dnssec` lists them");
		return;
	}
	if (!served) {
		admin_fail(request, 404,
			   "this GTM signs no zone of that name; `meridianctl dnssec` lists the "
			   "signed zones");
		return;
	}
	const struct gtm_zone_conf *zone = &(*routes->config)->gtm->dns.zones[zone_index(served)];
	const struct dnskeys *keys = &gtm_signing_of(served)->keys.keys;
	if (zone->dnssec.policy != GTM_POLICY_FILES &&
	    (is_handover ? !keys->has_other_signer
			 : keys->has_other_signer && dnskeys_have_csk(keys))) {
		admin_fail(request, 409,
			   is_handover
				   ? "the zone has no other signer; to confirm a DS record, run "
				     "`meridianctl dnssec ds-seen`"
				   : "the zone has another signer, which must publish the key's "
				     "DNSKEY record too; then run `meridianctl dnssec confirm`");
		return;
	}
	int r = (is_handover ? gtm_keys_handed_over : gtm_keys_ds_seen)(zone, (uint16_t)tag,
									time(NULL));
	key_sync_refresh(routes->key_sync, zone->name);
	if (r == GTM_DS_NO_KEY)
		admin_fail(request, 404,
			   is_handover ? "the GTM has no key with that key tag; `meridianctl "
					 "dnssec` lists its keys"
				       : "the zone has no KSK or CSK with that key tag; "
					 "`meridianctl dnssec` "
					 "lists its keys");
	else if (r == GTM_DS_NO_POLICY)
		admin_fail(request, 409,
			   "the zone has `policy: files`, so no rollover waits for a DS record");
	else if (r == -EWOULDBLOCK)
		admin_fail(request, 503,
			   "the key directory is locked by a GTM that is updating it; try again");
	else if (r < 0)
		admin_failf(request, 503, "cannot record the DS in %.300s: %s", zone->dnssec.dir,
			    err_text(r));
	else {
		LOG_INFO("dnssec.ds_seen", kv_str("zone", zone->name), kv_uint("key", tag));
		key_sync_reply_when_copied(routes->key_sync, zone->name, request);
	}
}

void gtm_dnssec_add_routes(struct admin *admin, struct dnssec_routes *routes)
{
	admin_route_add(admin, "/dnssec", ADMIN_GET, on_dnssec_route, routes,
			"the signed zones, with their keys and DS records");
	admin_route_add(admin, "/dnssec/ds-seen", ADMIN_POST, on_ds_seen_route, routes,
			"?zone=NAME&key=TAG[&handover=1]: confirms that the parent "
			"zone publishes the DS "
			"record of that key, or that the other signer has the key");
	gtm_dnssec_add_key_routes(admin, routes);
}
