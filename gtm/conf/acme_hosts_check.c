/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_hosts_check: the challenge name must always be in the zone file. A temporary name would be
 * denied by signed proofs that resolvers cache, and would hide a wildcard from its parent name.
 */
#include "gtm/conf/acme_hosts_check.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/conf/conf_empty_list.h"
#include "gtm/conf/signer_setup.h"

#define LABEL "_acme-challenge."

enum { LONG_TTL_S = 60 };

void find_challenge_node(const struct zone_set *zones, const char *host,
			 struct challenge_node *found)
{
	char text[sizeof(LABEL) + ACME_HOST_TEXT];

	snprintf(text, sizeof(text), LABEL "%s", host);
	*found = (struct challenge_node){ .zone = NULL };
	found->name = span_of(found->wire, zone_name_from_text(text, found->wire));
	found->zone = found->name.len ? zone_set_find(zones, found->name) : NULL;
	if (!found->zone || zone_is_absent(found->zone))
		return;
	const struct zone_seek seek = zone_seek(found->zone, found->name);
	if (zone_lookup(&seek, &found->node) == ZONE_FOUND)
		found->texts = zone_node_rrset(found->node, DNS_TYPE_TXT);
}

static void check_acme_host(struct conf *conf, const struct zone_set *zones, size_t i_zone,
			    const struct gtm_zone_conf *zone, const char *const *host)
{
	struct challenge_node found;

	if (!acme_is_host(*host)) {
		conf_error(conf, host,
			   "expected a host name in lower case, without \"*.\": each name also "
			   "covers its wildcard");
		return;
	}
	find_challenge_node(zones, *host, &found);
	if (found.zone != zone_set_at(zones, i_zone))
		conf_error(conf, host, LABEL "%s is not in this zone", *host);
	else if (!found.texts && zone->update.set) /* an update must not prevent a start */
		conf_warn(conf, host,
			  "challenges fail until the zone serves this record: " LABEL
			  "%s. 1 IN TXT \"acme\"",
			  *host);
	else if (!found.texts)
		conf_error(conf, host,
			   "the zone file needs this line: " LABEL "%s. 1 IN TXT \"acme\"", *host);
	else if (zone_node_signatures(found.node, found.texts) && !gtm_signer_of(found.zone))
		conf_error(conf, host,
			   "the GTM cannot add challenges to a pre-signed zone: sign it with "
			   "`dnssec`, or use http-01");
	else if (rrset_ttl_s(found.texts) > LONG_TTL_S)
		conf_warn(conf, host,
			  "a CA may cache " LABEL
			  "%s for %u s and miss a challenge: give the record a TTL of 1",
			  *host, rrset_ttl_s(found.texts));
}

void gtm_acme_check(struct conf *conf, const struct gtm_dns_conf *dns, const struct zone_set *zones)
{
	for (size_t i = 0; i < dns->n_zones; i++) {
		const struct gtm_zone_conf *zone = &dns->zones[i];
		if (zone->n_acme && zone->n_primaries) {
			conf_error(conf, &zone->acme,
				   "the GTM cannot add challenges to a zone with `primaries`: "
				   "delegate " LABEL "HOST to the GTMs, or use http-01");
			continue;
		}
		if (zone->n_acme && gtm_zone_allows_transfers(zone))
			conf_warn(conf, &zone->acme,
				  "secondaries do not receive ACME challenges: if a CA can query "
				  "them, delegate " LABEL "HOST to the GTMs only");
		for (size_t k = 0; k < zone->n_acme; k++) {
			conf_refuse_empty_names(conf, &zone->acme[k].regions,
						&zone->acme[k].n_regions);
			for (size_t h = 0; h < zone->acme[k].n_hosts; h++)
				check_acme_host(conf, zones, i, zone, &zone->acme[k].hosts[h]);
		}
	}
}
