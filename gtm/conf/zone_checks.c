/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/zone_checks.h"

#include <stdio.h>
#include <time.h>

#include "gtm/conf/unsign_check.h"
#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_rdata.h"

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

/* From worst to best: the best signature of an RRset counts. */
enum signed_state { UNSIGNED, EXPIRED, NOT_YET_VALID, VALID };

static enum signed_state rrsig_state(const struct rrset_wire *rrsigs, uint32_t now_s)
{
	enum signed_state best = UNSIGNED;
	struct span rrsig;

	for (size_t at = 0; rrsigs && at < rrsigs->len; at += WIRE_RECORD_HEAD + rrsig.len) {
		rrsig = rrset_record_data(rrsigs->bytes + at);
		if (rrsig.len < RRSIG_HEAD)
			continue;
		/* The times compare like serial numbers (RFC 4034 3.1.5). */
		if (zone_serial_is_newer(now_s, wire_get_u32(rrsig.at + RRSIG_ENDS_AT)))
			best = best == UNSIGNED ? EXPIRED : best;
		else if (zone_serial_is_newer(wire_get_u32(rrsig.at + RRSIG_BEGINS_AT), now_s))
			best = NOT_YET_VALID;
		else
			return VALID;
	}
	return best;
}

/* RFC 4035 2.2: glue and the NS records of a delegation are not signed. */
static bool needs_signature(const struct zone_node *node, uint16_t type)
{
	if (node->flags & ZONE_OCCLUDED || type == DNS_TYPE_RRSIG)
		return false;
	return !(node->flags & ZONE_CUT) || type == DNS_TYPE_DS || type == DNS_TYPE_NSEC;
}

struct bad_rrsets {
	size_t n;
	const struct zone_node *node; /* and type: of the first RRset */
	uint16_t type;
};

static void warn_of_signatures(struct conf *conf, const struct gtm_zone_conf *zone_conf,
			       const struct zone *zone, const struct bad_rrsets *found,
			       const char *problem)
{
	char name[ZONE_MAX_NAME + 1], type[ZONE_TYPE_TEXT], more[48] = "";
	uint8_t wire[ZONE_MAX_NAME];

	if (found->n > 1)
		snprintf(more, sizeof(more), " and %zu more", found->n - 1);
	conf_warn(conf, &zone_conf->file,
		  "pre-signed zone %s has %s for the RRset %s %s%s, so validating resolvers fail: "
		  "sign the file again",
		  zone_conf->name, problem,
		  zone_name_to_text(zone_node_name(zone, found->node, wire), name, sizeof(name)),
		  zone_type_text(found->type, type), more);
}

static void check_signatures(struct conf *conf, const struct gtm_zone_conf *zone_conf,
			     const struct zone *zone)
{
	static const char *const problems[VALID] = {
		[UNSIGNED] = "no RRSIG",
		[EXPIRED] = "only expired signatures",
		[NOT_YET_VALID] = "signatures that are not yet valid by this host's clock",
	};
	struct bad_rrsets found[VALID] = { 0 };
	uint32_t now_s = (uint32_t)time(NULL);

	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		const struct rrset_wire *set = zone_first_rrset(node);

		for (unsigned i = 0; i < node->n_rrsets; i++, set = rrset_next(set)) {
			if (!needs_signature(node, set->type))
				continue;
			enum signed_state state =
				rrsig_state(zone_node_signatures(node, set), now_s);
			if (state != VALID && found[state].n++ == 0)
				found[state] = (struct bad_rrsets){ 1, node, set->type };
		}
	}
	for (size_t i = 0; i < VALID; i++) {
		if (found[i].n)
			warn_of_signatures(conf, zone_conf, zone, &found[i], problems[i]);
	}
}

/* Also a zone whose SOA has lost its signature. */
static bool is_presigned(const struct gtm_zone_conf *conf, const struct zone *zone)
{
	if (conf->dnssec.set || conf->n_primaries)
		return false;
	const struct rrset_wire *keys = zone_node_rrset(zone_first(zone), DNS_TYPE_DNSKEY);
	return zone_is_signed(zone) || (keys && zone_node_signatures(zone_first(zone), keys));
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
