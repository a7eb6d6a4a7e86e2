/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_checks: see the header.
 */
#include "gtm/zone_checks.h"

#include "gtm/signed_zones.h"

/* `index`: the name's, counted over all zones. */
static void check_steered(const struct gtm_plan *plan, const struct zone *zone,
			  const char *const *text, size_t index)
{
	uint8_t wire[ZONE_MAX_NAME];
	struct span name = span_of(wire, zone_name_from_text(*text, wire));
	const struct zone *closest = zone_set_find(plan->zones, name);
	const struct zone_node *node = zone_exact(zone, name);

	if (node && node->flags & ZONE_CUT)
		conf_fault(
			plan->conf, text,
			"\"%s\" is delegated, so queries get a referral and are never steered: "
			"remove its NS records from the zone file, or steer it in the child zone",
			*text);
	else if (closest != zone)
		conf_warn(plan->conf, text,
			  "\"%s\" is never steered, because the zone \"%s\" answers for it: move "
			  "this entry to that zone",
			  *text, plan->gtm->dns.zones[zone_index(closest)].name);
	else if (node && node->steer != (int32_t)index)
		conf_warn(plan->conf, text,
			  "\"%s\" is steered twice, and this entry is not used: remove one", *text);
}

/* Signing raises the serial with the clock, so only a lower serial in the file can hold it back. */
static bool lacks_new_serial(const struct zone *old, const struct zone *zone)
{
	const struct zone_signer *was = gtm_signer_of(old), *is = gtm_signer_of(zone);

	if (zone_serial_is_newer(zone_serial(zone), zone_serial(old)))
		return false;
	if (was && is)
		return zone_serial_is_newer(was->first_serial, is->first_serial);
	return !zone_is_same(zone_plain(old), zone_plain(zone));
}

static void check_serial(struct conf *conf, const struct gtm_zone_conf *zone_conf,
			 const struct zone *zone, const struct gtm_plan_served *served)
{
	if (!zone_conf->n_secondaries || zone_conf->n_primaries || !served->secondaries ||
	    !transfer_rule_find(served->secondaries, zone_name(zone)))
		return;
	const struct zone *old = zone_set_find(served->zones, zone_name(zone));

	if (!zone_is_absent(old) && lacks_new_serial(old, zone))
		conf_warn(conf, &zone_conf->file,
			  "zone %s or its `fallback` has changed, but serial %u is not higher than "
			  "%u, so its secondaries keep the old data: raise the SOA serial",
			  zone_conf->name, zone_serial(zone), zone_serial(old));
}

void zone_checks_run(const struct gtm_plan *plan, const struct gtm_plan_served *served)
{
	size_t index = 0;

	for (size_t i = 0; i < plan->gtm->dns.n_zones; i++) {
		const struct gtm_zone_conf *conf = &plan->gtm->dns.zones[i];
		const struct zone *zone = zone_set_at(plan->zones, i);

		if (conf->n_steer && !conf->dnssec.set && zone_is_signed(zone))
			conf_fault(
				plan->conf, &conf->steer[0].name,
				"\"%s\" cannot be steered in a pre-signed zone: its answers would "
				"be unsigned, and validating resolvers would fail. Add `dnssec` "
				"with the zone's keys, or remove `steer`",
				conf->steer[0].name);
		for (size_t k = 0; k < conf->n_steer; k++)
			check_steered(plan, zone, &conf->steer[k].name, index++);
		check_serial(plan->conf, conf, zone, served);
	}
}
