/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_dnssec_keys: the admin routes that change a zone's keys: /dnssec/rollover, /dnssec/import
 * and /dnssec/reset. Each changes this GTM's stored keys, which the other GTMs then pull.
 */
#include "core/base/error.h"
#include "gtm/control/admin_dnssec.h"

#include "gtm/conf/lost_keys.h"
#include "gtm/control/control_priv.h"
#include "gtm/dnssec/key_roles.h"

enum { KEY_EDIT_REFUSED = 1 };

struct key_edit {
	struct admin_request *request;
	struct dnssec_routes *routes;
	struct span name;
	int64_t now_s;
	struct buf errors;
};

static int refuse_key_edit(const struct key_edit *edit, int status, const char *text)
{
	admin_fail(edit->request, status, text);
	return KEY_EDIT_REFUSED;
}

/* Returns whether the change is stored. */
static bool edit_zone_keys(struct admin_request *request, void *arg, key_store_fn fn)
{
	struct dnssec_routes *routes = arg;
	const struct gtm_conf *gtm = (*routes->config)->gtm;
	const char *name = admin_query(request, "zone");
	uint8_t wire[ZONE_MAX_NAME];
	struct key_edit edit = { request, routes,
				 span_of(wire, name ? zone_name_from_text(name, wire) : 0),
				 .now_s = time(NULL) };

	if (!edit.name.len) {
		admin_fail(request, 400, "zone: expected a domain name");
		return false;
	}
	const struct zone *zone = zone_set_exact((*routes->config)->zones, edit.name);
	const struct gtm_zone_conf conf = zone && gtm_signing_of(zone)
						  ? gtm->dns.zones[zone_index(zone)]
						  : key_store_unsigned_zone(gtm, name);
	buf_init(&edit.errors, KEY_STORE_MAX_ERROR_BYTES);
	int r = key_store_edit(&conf, fn, &edit, &edit.errors);
	if (r == 0)
		key_sync_refresh(routes->key_sync, name);
	if (edit.errors.len)
		edit.errors.len--; /* the final newline */
	else if (r < 0)
		buf_printf(&edit.errors, "cannot store the keys (%s); check %s", err_text(r),
			   conf.dnssec.dir ?: "the state directory");
	if (r < 0)
		admin_fail(request, r == -EINVAL ? 400 : 503,
			   buf_text(&edit.errors) ?: err_text(r));
	buf_fini(&edit.errors);
	return r == 0;
}

static void edit_and_copy_zone_keys(struct admin_request *request, struct dnssec_routes *routes,
				    key_store_fn fn)
{
	if (edit_zone_keys(request, routes, fn))
		key_sync_reply_when_copied(routes->key_sync, admin_query(request, "zone"), request);
}

static int require_key_policy(const struct key_edit *edit, const struct gtm_zone_conf *zone)
{
	if (!zone->dnssec.set)
		return refuse_key_edit(edit, 404,
				       "this GTM signs no zone of that name; `meridianctl dnssec` "
				       "lists the signed zones");
	if (zone->dnssec.policy == GTM_POLICY_FILES)
		return refuse_key_edit(edit, 409,
				       "the zone has `policy: files`, so the GTM creates no keys; "
				       "set `policy: csk` or `ksk-and-zsk`");
	return 0;
}

static int request_rollover(const struct gtm_zone_conf *zone, struct key_set *set, void *arg)
{
	const struct key_edit *edit = arg;
	const struct key_policy policy = gtm_keys_policy(&zone->dnssec);
	bool only_zsk = admin_query(edit->request, "zsk");
	size_t n_before = set->keys.n;

	if (require_key_policy(edit, zone))
		return KEY_EDIT_REFUSED;
	if (!key_set_digest(set))
		return refuse_key_edit(
			edit, 409, "this GTM has no keys of the zone; see `meridianctl status`");
	if (only_zsk && !policy.is_split)
		return refuse_key_edit(edit, 409, "the zone has `policy: csk`, and so no ZSK");
	for (size_t i = 0; i < set->keys.n; i++)
		set->keys.keys[i].must_roll |= !only_zsk || !(set->keys.keys[i].flags & DNSKEY_SEP);
	if (zone->dnssec.is_shared)
		return 0;
	/* Key files cannot record the request, so a standalone GTM must act on it now. */
	const struct zone *served = zone_set_exact((*edit->routes->config)->zones, edit->name);
	set->keys.has_other_signer = gtm_signing_of(served)->keys.keys.has_other_signer;
	(void)key_roles_assign(&set->keys, edit->now_s, policy.key_delay_s);
	int r = key_policy_apply(&policy, edit->name, &set->keys, edit->now_s);
	if (r == 0 && set->keys.n < n_before + 1 + (policy.is_split && !only_zsk))
		return refuse_key_edit(edit, 409, "a rollover is in progress; complete it first");
	return err_pass(r);
}

static int reset_lost_keys(const struct gtm_zone_conf *zone, struct key_set *set, void *arg)
{
	const struct key_edit *edit = arg;
	const struct key_policy policy = gtm_keys_policy(&zone->dnssec);

	if (require_key_policy(edit, zone))
		return KEY_EDIT_REFUSED;
	struct gtm_signing *signing =
		gtm_signing_of(zone_set_exact((*edit->routes->config)->zones, edit->name));
	if (signing->keys.check == FIRST_KEYS_FOREIGN_DS) { /* it has new keys already */
		lost_keys_accept(signing);
		return 0;
	}
	if (key_set_digest(set) || key_sync_holder(edit->routes->key_sync, zone->name))
		return refuse_key_edit(edit, 409,
				       "the zone's keys are not lost; to replace them, run "
				       "`meridianctl dnssec rollover`");
	lost_keys_accept(signing);
	return err_pass(key_policy_apply(&policy, edit->name, &set->keys, edit->now_s));
}

static bool has_all_keys(const struct dnskeys *keys, const struct dnskeys *wanted)
{
	for (size_t i = 0; i < wanted->n; i++) {
		const struct dnskey *key = dnskeys_find(keys, &wanted->keys[i]);
		if (!key || (wanted->keys[i].secret && !key->secret))
			return false;
	}
	return true;
}

static int import_zone_keys(const struct gtm_zone_conf *zone, struct key_set *set, void *arg)
{
	struct key_edit *edit = arg;
	char error[160];
	CLEANUP(json_drop)
	json_t *body = json_from(edit->request->body, KEY_SET_MAX_BYTES, error, sizeof(error));
	CLEANUP(key_set_fini) struct key_set imported = { 0 };
	int r = key_set_from_json(body, edit->name, &edit->errors, &imported);

	if (r == 0)
		r = gtm_keys_check_denial(&zone->dnssec, &imported.keys, &edit->errors);
	if (r < 0)
		return err_pass(r);
	bool has_ds = key_set_has_offered_ds(&imported, edit->now_s);
	for (size_t i = 0; i < imported.keys.n; i++) {
		struct dnskey *key = &imported.keys.keys[i];
		key->published_s = key->times.publish_s ?: edit->now_s;
		if (!has_ds && admin_query(edit->request, "replace"))
			key->times.sync_publish_s = 0; /* or the other GTMs' keys would win */
	}
	if (!key_roles_assign(&imported.keys, edit->now_s, 0))
		return refuse_key_edit(edit, 400,
				       "none of these keys can sign; check their flags and times");
	if (!zone->dnssec.dir && !zone->dnssec.state)
		return refuse_key_edit(edit, 409,
				       "this GTM has no place for the keys; set `state_directory`");
	imported.generation = set->generation;
	if (admin_query(edit->request, "replace"))
		key_set_advance(&imported, edit->now_s);
	else if (has_all_keys(&set->keys, &imported.keys))
		return 0;
	else if (key_set_digest(set) ? !key_set_is_tentative(set)
				     : key_sync_holder(edit->routes->key_sync, zone->name) != NULL)
		return refuse_key_edit(
			edit, 409,
			"the zone has other keys; if no DS record points to them, add --replace");
	return err_pass(key_set_merge(set, &imported));
}

static void on_key_rollover_route(struct admin_request *request, void *routes)
{
	edit_and_copy_zone_keys(request, routes, request_rollover);
}

static void on_key_reset_route(struct admin_request *request, void *routes)
{
	/* It needs no copy: the DS record of these keys is offered only once all GTMs have them. */
	(void)edit_zone_keys(request, routes, reset_lost_keys);
	/* The list of signed zones must not withhold the zone again after a restart. */
	gtm_save_zone_state(
		CONTAINER_OF((struct dnssec_routes *)routes, struct gtm_control, dnssec_routes));
}

/* With `check`, a client learns whether the connection is private before it sends a key. */
static void on_key_import_route(struct admin_request *request, void *routes)
{
	if (!request->http || !(request->is_public || request->caller.is_at_socket))
		admin_fail(request, 409,
			   "private keys must go straight to a GTM; use --admin cluster://GTM or "
			   "the GTM's admin socket, without --at");
	else if (!admin_query(request, "check"))
		edit_and_copy_zone_keys(request, routes, import_zone_keys);
}

void gtm_dnssec_add_key_routes(struct admin *admin, struct dnssec_routes *routes)
{
	admin_route_add(admin, "/dnssec/rollover", ADMIN_POST, on_key_rollover_route, routes,
			"?zone=NAME[&zsk=1]: starts a key rollover now");
	admin_route_add(admin, "/dnssec/import", ADMIN_POST, on_key_import_route, routes,
			"?zone=NAME[&replace=1]: stores existing keys of a zone");
	admin_route_add(admin, "/dnssec/reset", ADMIN_POST, on_key_reset_route, routes,
			"?zone=NAME: creates keys for a zone whose keys are lost");
}
