/* SPDX-License-Identifier: Apache-2.0
 *
 * site_votes: one address that passes shows that the region serves, so the best one speaks for it.
 */
#include "gtm/health/site_votes.h"

#include "core/base/hash.h"

uint64_t site_votes_key(const char *service, const char *region)
{
	return hash_fixed(span_str(region), hash_keyed(span_str(service)));
}

uint64_t site_votes_key_of(const struct reach_target *target)
{
	if (!target->check || !target->check->is_http)
		return 0;
	if (target->endpoints && target->endpoints->id)
		return 0;
	return site_votes_key(target->check->service, target->region_name);
}

static bool votes_are_better(const struct probe_health *votes, const struct site_votes *best)
{
	if (votes->n_ok != best->n_ok)
		return votes->n_ok > best->n_ok;
	if (votes->n_ok)
		return votes->n_credible < best->n_failed;
	return votes->n_credible > best->n_failed; /* none passes: the clearest failure */
}

void site_votes_add(struct site_votes *site, const struct reach_target *target,
		    const struct probe_health *votes, bool is_out)
{
	bool is_v6 = addr_ip(&target->addr).len == 16;

	site->has_votes |= votes->n_ok || votes->n_failed;
	site->has_ipv4 |= !is_v6;
	site->has_ipv6 |= is_v6;
	site->has_usable |= !is_out && (!is_v6 || votes->n_ok);
	if (!votes_are_better(votes, site))
		return;
	site->n_ok = votes->n_ok;
	site->n_failed = votes->n_credible;
}

uint64_t site_votes_hash(const struct site_votes *site)
{
	const uint64_t numbers[] = { site->n_ok, site->n_failed, site->has_votes,
				     site_has_only_untested(site) };

	return hash_fixed(span_of(numbers, sizeof(numbers)), site->key);
}
