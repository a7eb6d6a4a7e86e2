/* SPDX-License-Identifier: Apache-2.0
 *
 * presigned_check: finds missing, expired and not yet valid signatures in a pre-signed zone. The
 * last two only warn, because the time alone must not fail a reload.
 */
#include <stdio.h>
#include <time.h>

#include "gtm/conf/allow_unsigned_check.h"
#include "gtm/conf/zone_checks.h"
#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"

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

static void report_signatures(struct conf *conf, const struct gtm_zone_conf *zone_conf,
			      const struct zone *zone, const struct bad_rrsets *found,
			      enum signed_state state)
{
	static const char *const problems[VALID] = {
		[UNSIGNED] = "no RRSIG",
		[EXPIRED] = "only expired signatures",
		[NOT_YET_VALID] = "signatures that are not yet valid by this host's clock",
	};
	char name[ZONE_MAX_NAME + 1], type[ZONE_TYPE_TEXT], more[48] = "", text[4 * ZONE_MAX_NAME];
	uint8_t wire[ZONE_MAX_NAME];

	if (found->n > 1)
		snprintf(more, sizeof(more), " and %zu more", found->n - 1);
	snprintf(text, sizeof(text),
		 "pre-signed zone %s has %s for the RRset %s %s%s, so validating resolvers fail: "
		 "sign the file again",
		 zone_conf->name, problems[state],
		 zone_name_to_text(zone_node_name(zone, found->node, wire), name, sizeof(name)),
		 zone_type_text(found->type, type), more);
	if (state == UNSIGNED)
		conf_refuse(conf, &zone_conf->file, "it is served", "%s", text);
	else
		conf_warn(conf, &zone_conf->file, "%s", text);
}

void check_signatures(struct conf *conf, const struct gtm_zone_conf *zone_conf,
		      const struct zone *zone)
{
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
	for (enum signed_state i = 0; i < VALID; i++) {
		if (found[i].n)
			report_signatures(conf, zone_conf, zone, &found[i], i);
	}
}

bool is_presigned(const struct gtm_zone_conf *conf, const struct zone *zone)
{
	if (conf->dnssec.set || conf->n_primaries)
		return false;
	const struct rrset_wire *keys = zone_node_rrset(zone_first(zone), DNS_TYPE_DNSKEY);
	return zone_is_signed(zone) || (keys && zone_node_signatures(zone_first(zone), keys));
}
