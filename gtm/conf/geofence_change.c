/* SPDX-License-Identifier: Apache-2.0
 *
 * geofence_change: compares digests of the geofences' regions. Secondaries give all clients one
 * answer, so the clients of a geofence do not matter.
 */
#include "gtm/conf/geofence_change.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "gtm/conf/endpoint_answers.h"
#include "gtm/resolve/target_local_zones.h"

struct geofence_digest {
	const struct gtm_steer_conf *steer;
	uint64_t sum; /* 0: no geofences */
	bool is_visited;
};

static int list_steered_names(struct geofence_digests *digests)
{
	const struct gtm_dns_conf *dns = &digests->gtm->dns;
	size_t n = 0;

	for (size_t i = 0; i < dns->n_zones; i++)
		n += dns->zones[i].n_steer;
	struct geofence_digest *next = digests->known = calloc(n + 1, sizeof(*next));
	if (!next)
		return err_new(-ENOMEM);
	EACH_STEER (digests->gtm, steer)
		next++->steer = steer;
	return 0;
}

static uint64_t digest_own_geofences(const struct gtm_steer_conf *steer)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < steer->n_overrides; i++) {
		const struct gtm_override_conf *rule = &steer->overrides[i];
		uint64_t regions = 0;

		if (!rule->strict)
			continue;
		for (size_t k = 0; k < rule->n_regions; k++)
			regions += hash_fixed(span_str(rule->regions[k]), 0);
		sum += hash_fixed(span_of(&regions, sizeof(regions)), 0);
	}
	return sum;
}

static uint64_t digest_geofences(const struct geofence_digests *digests, struct span name,
				 unsigned depth)
{
	uint8_t host[ZONE_MAX_NAME];
	struct target_chain chain;
	size_t len;

	if (!digests->known || depth > TARGET_MAX_CHAIN)
		return 0;
	target_chain_follow(digests->zones, name, &chain);
	if (chain.end != CHAIN_STEERED)
		return 0;
	size_t index = (size_t)chain.node->steer;
	struct geofence_digest *digest = &digests->known[index];
	if (digest->is_visited)
		return digest->sum;
	digest->is_visited = true;
	digest->sum = digest_own_geofences(digest->steer);
	for (size_t i = 0; (len = endpoint_answers_host(digests->gtm, index, i, host)); i++)
		digest->sum += digest_geofences(digests, span_of(host, len), depth + 1);
	return digest->sum;
}

int geofence_change_init(struct geofence_change *change, const struct gtm_config *config,
			 const struct gtm_config_served *served)
{
	*change =
		(struct geofence_change){ .before = { .gtm = served->gtm, .zones = served->zones },
					  .now = { .gtm = config->gtm, .zones = config->zones } };
	if (!served->gtm)
		return 0;
	int r = list_steered_names(&change->before);
	return err_pass(r < 0 ? r : list_steered_names(&change->now));
}

void geofence_change_fini(struct geofence_change *change)
{
	free(change->before.known);
	free(change->now.known);
}

bool geofence_change_affects(const struct geofence_change *change, struct span name)
{
	uint64_t now = digest_geofences(&change->now, name, 0);

	return now && now != digest_geofences(&change->before, name, 0);
}
