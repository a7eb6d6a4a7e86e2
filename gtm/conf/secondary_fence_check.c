/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_fence_check: a secondary gives all clients one answer, which must lie within every
 * geofence of the name. Refuses the names for which no such answer exists.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/conf/zone_checks.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/zone/alias_owner_list.h"

enum fence_verdict { FENCES_UNCHECKED, FENCES_AGREE, FENCES_CONFLICT };

struct fence_search {
	const struct gtm_config *config;
	uint8_t *verdicts; /* enum fence_verdict, by steered name */
	unsigned depth;
};

static bool name_has_common_answer(struct fence_search *search, size_t index);

static bool host_has_common_answer(struct fence_search *search, struct span host)
{
	struct target_chain chain;

	target_chain_follow(search->config->zones, host, &chain);
	return chain.end != CHAIN_STEERED ||
	       name_has_common_answer(search, (size_t)chain.node->steer);
}

static bool name_has_common_answer(struct fence_search *search, size_t index)
{
	const struct steer_name_conf *name = &search->config->steering.conf.names[index];
	bool has = gtm_transfers_use_fallback(name);

	if (search->verdicts[index] || search->depth > TARGET_MAX_CHAIN)
		return search->verdicts[index] != FENCES_CONFLICT;
	search->verdicts[index] = FENCES_AGREE; /* a loop has its own error */
	search->depth++;
	EACH_REGION (region, gtm_transfers_regions(name)) {
		const struct endpoints *endpoints = steer_name_endpoints(name, region);

		has |= !endpoints || endpoints->n_addresses;
		for (size_t i = 0; !has && i < endpoints->n_hosts; i++)
			has = host_has_common_answer(search, endpoints->hosts[i].name);
	}
	search->depth--;
	search->verdicts[index] = has ? FENCES_AGREE : FENCES_CONFLICT;
	return has;
}

static bool transfers_addresses(const struct gtm_zone_conf *zone)
{
	for (size_t i = 0; i < zone->n_allow_transfer; i++) {
		if (zone->allow_transfer[i].fallback)
			return true;
	}
	return zone->n_secondaries > 0;
}

static void refuse_fenced_name(struct conf *conf, const void *value, const char *name)
{
	(void)conf_refuse(conf, value, "secondaries have no address for it",
			  "secondaries give all clients of %s one answer, but its geofences share "
			  "no region: delegate it to a zone without secondaries",
			  name);
}

/* Only the zone file's records are checked, because an update must not prevent a start. */
static void check_fenced_aliases(struct fence_search *search, size_t i)
{
	const struct gtm_config *config = search->config;
	const struct zone *zone =
		config->dynamic[i] ? config->dynamic[i]->file : zone_set_at(config->zones, i);
	const struct zone_aliases aliases = zone_alias_names(zone);
	char text[4 * ZONE_MAX_NAME];

	for (size_t k = 0; !config->gtm->dns.zones[i].n_primaries && k < aliases.n; k++) {
		if (gtm_transfers_alias(zone, aliases.names[k]) &&
		    !host_has_common_answer(search, aliases.names[k]))
			refuse_fenced_name(config->conf, &config->gtm->dns.zones[i].file,
					   zone_name_to_text(aliases.names[k], text, sizeof(text)));
	}
}

int secondary_fences_check(const struct gtm_config *config)
{
	CLEANUP(free_drop) uint8_t *verdicts = calloc(config->steering.conf.n_names + 1, 1);
	struct fence_search search = { config, verdicts, 0 };

	if (!verdicts)
		return err_new(-ENOMEM);
	for (size_t i = 0, first = 0; i < config->gtm->dns.n_zones;
	     first += config->gtm->dns.zones[i++].n_steer) {
		const struct gtm_zone_conf *zone = &config->gtm->dns.zones[i];

		if (!transfers_addresses(zone))
			continue;
		for (size_t k = 0; k < zone->n_steer; k++) {
			if (!name_has_common_answer(&search, first + k))
				refuse_fenced_name(config->conf, &zone->steer[k].name,
						   zone->steer[k].name);
		}
		check_fenced_aliases(&search, i);
	}
	return 0;
}
