/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/zone_checks.h"

#include "gtm/conf/dnssec_safety_checks.h"

/* `index`: the name's, counted over all zones. */
static void check_steered(const struct gtm_config *config, const struct zone *zone,
			  const char *const *text, size_t index)
{
	uint8_t wire[ZONE_MAX_NAME];
	struct span name = span_of(wire, zone_name_from_text(*text, wire));
	const struct zone *closest = zone_set_find(config->zones, name);
	const struct zone_node *node = zone_exact(zone, name);

	if (node && node->flags & ZONE_CUT)
		conf_error(
			config->conf, text,
			"\"%s\" is delegated, so queries get a referral and are never steered: "
			"remove its NS records from the zone file, or steer it in the child zone",
			*text);
	else if (closest != zone)
		conf_warn(config->conf, text,
			  "\"%s\" is never steered, because the zone \"%s\" answers for it: move "
			  "this entry to that zone",
			  *text, config->gtm->dns.zones[zone_index(closest)].name);
	else if (node && node->steer != (int32_t)index)
		conf_warn(config->conf, text,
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
	return !zone_is_same(zone_static(old), zone_static(zone));
}

static void check_serial(struct conf *conf, const struct gtm_zone_conf *zone_conf,
			 const struct zone *zone, const struct gtm_config_served *served)
{
	if (!zone_conf->n_secondaries || zone_conf->n_primaries || !served->secondaries ||
	    !xfr_rule_find(served->secondaries, zone_name(zone)))
		return;
	const struct zone *old = zone_set_find(served->zones, zone_name(zone));

	if (!zone_is_absent(old) && lacks_new_serial(old, zone))
		conf_warn(conf, &zone_conf->file,
			  "zone %s or its `fallback` has changed, but serial %u is not higher than "
			  "%u, so its secondaries keep the old data: raise the SOA serial",
			  zone_conf->name, zone_serial(zone), zone_serial(old));
}

void zone_checks_run(const struct gtm_config *config, const struct gtm_config_served *served)
{
	size_t index = 0;

	for (size_t i = 0; i < config->gtm->dns.n_zones; i++) {
		const struct gtm_zone_conf *conf = &config->gtm->dns.zones[i];
		const struct zone *zone = zone_set_at(config->zones, i);

		if (conf->n_steer && !conf->dnssec.set && zone_is_signed(zone))
			conf_error(
				config->conf, &conf->steer[0].name,
				"\"%s\" cannot be steered in a pre-signed zone: its answers would "
				"be unsigned, and validating resolvers would fail. Add `dnssec` "
				"with the zone's keys, or remove `steer`",
				conf->steer[0].name);
		for (size_t k = 0; k < conf->n_steer; k++)
			check_steered(config, zone, &conf->steer[k].name, index++);
		check_serial(config->conf, conf, zone, served);
		if (is_presigned(conf, zone))
			check_signatures(config->conf, conf, zone);
	}
}
