/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_addresses: compares each version for secondaries with secondary_answers.h, and edits
 * the difference. GTMs may see different addresses, so such a change is never sent by IXFR.
 */
#include "gtm/control/secondary_addresses.h"

#include "core/base/error.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/resolve/target_response_parse.h"
#include "gtm/xfr/secondary_answers.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/wire.h"

/* A serial that follows the clock can rise once a second. */
enum { AFTER_CHANGE_MS = 1000, AFTER_SCAN_MS = 100, BUSY_MS = 5 };

struct secondary_addresses {
	struct secondary_addresses_setup setup;
	struct loop_timer timer;
	mono_t rests_until;
};

struct address_scan {
	struct secondary_source source;
	const struct zone *zone;
	struct buf edits; /* of struct rrset_edit, whose data is in the source's arena */
	bool is_pending;  /* a name has no addresses yet */
};

/* One family of one name. */
struct wanted_addresses {
	struct span owner;
	enum target_family family;
	uint32_t ttl_s, max_ttl_s;
	struct secondary_answer answer;
};

static bool has_same_addresses(const struct rrset_wire *set, const struct secondary_answer *answer)
{
	size_t n_found = 0;
	struct span ip;

	for (size_t at = 0; set && at < set->len; at += WIRE_RECORD_HEAD + ip.len) {
		ip = rrset_record_data(set->bytes + at);
		for (size_t i = 0; i < answer->n; i++)
			n_found += span_eq(answer->ips[i], ip);
	}
	return n_found == answer->n && n_found == (set ? set->n_records : 0u);
}

static int want_addresses(struct address_scan *scan, const struct wanted_addresses *wanted)
{
	const struct secondary_answer *answer = &wanted->answer;
	const struct zone_signer *signer = gtm_signer_of(scan->zone);
	const struct zone_node *node = zone_exact(zone_static(scan->zone), wanted->owner);
	uint16_t type = target_family_type(wanted->family);
	const struct rrset_wire *set = node ? zone_node_rrset(node, type) : NULL;
	uint32_t limit_s = MIN(wanted->max_ttl_s,
			       signer && signer->max_ttl_s ? signer->max_ttl_s : UINT32_MAX);

	if (!answer->n && answer->lack != SECONDARY_NONE_EXIST) {
		scan->is_pending |= !set && answer->lack == SECONDARY_PENDING;
		return 0;
	}
	if (has_same_addresses(set, answer) && (!set || rrset_ttl_s(set) <= limit_s))
		return 0;
	struct span *rdata = arena_take(scan->source.arena, sizeof(answer->ips));
	const struct rrset_edit edit = { arena_copy(scan->source.arena, wanted->owner), type,
					 MIN(wanted->ttl_s, limit_s), rdata, answer->n };
	if (!rdata || !edit.name.at)
		return err_new(-ENOMEM);
	memcpy(rdata, answer->ips, sizeof(answer->ips));
	buf_add(&scan->edits, span_of(&edit, sizeof(edit)));
	return scan->edits.failed ? err_new(-ENOMEM) : 0;
}

static int scan_steered_name(struct address_scan *scan, const struct gtm_conf *gtm,
			     const struct gtm_steer_conf *steer, const struct steer_conf *all)
{
	uint8_t wire[ZONE_MAX_NAME];
	struct wanted_addresses wanted = { .owner = span_of(
						   wire, zone_name_from_text(steer->name, wire)) };
	const struct zone_node *node = zone_exact(scan->zone, wanted.owner);
	int r = 0;

	if (gtm_transfers_fallback(gtm, steer) || !node || node->steer == ZONE_NO_STEER ||
	    node->flags & ZONE_CUT)
		return 0;
	wanted.ttl_s = wanted.max_ttl_s = all->names[node->steer].ttl_s;
	for (; r == 0 && wanted.family < TARGET_N_FAMILIES; wanted.family++) {
		r = secondary_answer_of_name(&scan->source, (size_t)node->steer, wanted.family,
					     &wanted.answer);
		if (r == 0)
			r = want_addresses(scan, &wanted);
	}
	return err_pass(r);
}

/* A resolver's TTL counts down, so a change of the target's TTL alone is not transferred. */
static int scan_alias(struct address_scan *scan, const struct steer_conf *all, struct span owner)
{
	const struct rrset_wire *record = gtm_transfers_alias(scan->zone, owner);
	struct wanted_addresses wanted = { .owner = owner };
	uint8_t wire[ZONE_MAX_NAME];
	struct span host = record ? target_of_rrset(scan->zone, record, wire) : SPAN_NONE;
	int r = 0;

	if (!host.len)
		return 0;
	const struct target *target = target_set_find(scan->source.targets, host);
	wanted.max_ttl_s = rrset_ttl_s(record);
	if (target && target->steer != ZONE_NO_STEER)
		wanted.max_ttl_s = MIN(wanted.max_ttl_s, all->names[target->steer].ttl_s);
	for (; r == 0 && wanted.family < TARGET_N_FAMILIES; wanted.family++) {
		wanted.ttl_s = MAX(target ? target->families[wanted.family].ttl_s : 0,
				   (uint32_t)TARGET_STALE_TTL_S);
		r = secondary_answer_of_host(&scan->source, host, wanted.family, &wanted.answer);
		if (r == 0)
			r = want_addresses(scan, &wanted);
	}
	return err_pass(r);
}

static int scan_zone_addresses(struct address_scan *scan, const struct gtm_config *config, size_t i)
{
	const struct gtm_zone_conf *conf = &config->gtm->dns.zones[i];
	const struct zone_aliases aliases = zone_alias_names(scan->zone);
	int r = 0;

	buf_reset(&scan->edits);
	scan->is_pending = false;
	for (size_t k = 0; r == 0 && k < conf->n_steer; k++)
		r = scan_steered_name(scan, config->gtm, &conf->steer[k], &config->steering.conf);
	for (size_t k = 0; r == 0 && k < aliases.n; k++)
		r = scan_alias(scan, &config->steering.conf, aliases.names[k]);
	return err_pass(r);
}

/* Returns true if the next zone version is queued. */
static bool apply_address_edits(const struct serial_sync *serials, size_t i,
				const struct address_scan *scan)
{
	struct zone_update update = { .edits = (const void *)scan->edits.at,
				      .n_edits = scan->edits.len / sizeof(struct rrset_edit),
				      .is_for_secondaries = true,
				      .is_initial = true };
	char reason[ZONE_UPDATE_REASON_MAX];
	int r = serial_sync_update(serials, i, &update, reason);

	if (r < 0)
		LOG_ERROR("zone.change", kv_str("zone", (*serials->config)->gtm->dns.zones[i].name),
			  kv_err(r), kv_str("reason", reason),
			  kv_str("then", "secondaries keep their addresses; this is retried"));
	return r == 0;
}

/* Returns the time after which it must run again, in ms; 0: only after a change. */
static int64_t update_zone_addresses(const struct secondary_addresses_setup *setup,
				     struct address_scan *scan, bool *ret_has_changed)
{
	const struct gtm_config *config = *setup->serials->config;
	int64_t again_ms = 0;

	for (size_t k = 0; k < config->transfers.out.n; k++) {
		size_t i = config->transfers.out.rules[k].zone_index;
		const struct zone *zone = scan->zone = zone_set_at(config->zones, i);

		if (zone_static(zone) == zone || (zone_denial_type(zone) && !gtm_signer_of(zone)))
			continue;
		bool awaits = zone_awaits_addresses(zone);
		if (scan_zone_addresses(scan, config, i) < 0 || (awaits && scan->is_pending)) {
			again_ms = AFTER_CHANGE_MS;
			continue;
		}
		if (!awaits && !scan->edits.len)
			continue;
		if (*setup->is_reloading || resigner_is_running(setup->resigner))
			return AFTER_SCAN_MS;
		if (!replica_set_hold(setup->replicas, REPLICA_HOLD_ADDRESSES))
			return BUSY_MS;
		if (apply_address_edits(setup->serials, i, scan))
			*ret_has_changed = true;
		else
			again_ms = AFTER_CHANGE_MS;
	}
	return again_ms;
}

void secondary_addresses_update(struct secondary_addresses *addresses)
{
	const struct secondary_addresses_setup *setup = &addresses->setup;
	const struct daemon *daemon = setup->serials->daemon;
	mono_t now = loop_now(daemon->start.loop);
	CLEANUP(arena_fini) struct arena arena;
	bool has_changed = false;

	arena_init(&arena, SIZE_MAX);
	replica_set_release(setup->replicas, REPLICA_HOLD_ADDRESSES);
	if (daemon->phase != DAEMON_SERVING)
		return;
	zone_changes_flush(setup->serials->changes); /* an edit must build on the newest version */
	struct address_scan scan = {
		.source = { .table = (*setup->data)->steer,
			    .targets = gtm_targets_served(setup->targets),
			    .awaits_edges =
				    daemon->conf.cluster &&
				    (!daemon->view || mono_before(now, *setup->knows_edges_at)),
			    .arena = &arena },
	};
	buf_init(&scan.edits, SIZE_MAX);
	int64_t again_ms = update_zone_addresses(setup, &scan, &has_changed);
	buf_fini(&scan.edits);
	addresses->rests_until = mono_add_ms(now, has_changed ? AFTER_CHANGE_MS : AFTER_SCAN_MS);
	zone_changes_flush(setup->serials->changes);
	if (again_ms != BUSY_MS)
		replica_set_release(setup->replicas, REPLICA_HOLD_ADDRESSES);
	if (again_ms)
		loop_timer_set(&addresses->timer, mono_add_ms(now, again_ms));
}

void secondary_addresses_wake(struct secondary_addresses *addresses)
{
	if ((*addresses->setup.serials->config)->transfers.out.n)
		loop_timer_set(&addresses->timer,
			       mono_min(addresses->timer.at, addresses->rests_until));
}

static void on_secondaries_timer(void *addresses)
{
	secondary_addresses_update(addresses);
}

int secondary_addresses_new(const struct secondary_addresses_setup *setup,
			    struct secondary_addresses **ret_addresses)
{
	struct secondary_addresses *addresses = calloc(1, sizeof(*addresses));

	if (!addresses)
		return err_new(-ENOMEM);
	addresses->setup = *setup;
	loop_timer_init(&addresses->timer, setup->serials->daemon->start.loop, on_secondaries_timer,
			addresses);
	*ret_addresses = addresses;
	return 0;
}

void secondary_addresses_free(struct secondary_addresses *addresses)
{
	if (addresses)
		loop_timer_stop(&addresses->timer);
	free(addresses);
}
