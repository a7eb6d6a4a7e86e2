/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoint_share: a region with both families is judged by IPv4, as a host name is. Otherwise a
 * dual-stack server would count twice, and as up where the vantage points lack IPv6. Once
 * no IPv4 address is up, IPv6 may keep the region up: it then passes A queries on.
 */
#include "gtm/health/endpoint_share.h"

struct share_tally {
	unsigned n[TARGET_N_FAMILIES];
	double sum_pct[TARGET_N_FAMILIES];
};

static void tally_address(struct share_tally *tally, const struct addr *addr,
			  enum endpoint_state state)
{
	enum target_family family = addr_ip(addr).len == 4 ? TARGET_IPV4 : TARGET_IPV6;

	tally->n[family] += state != ENDPOINT_DRAINED;
	tally->sum_pct[family] += state == ENDPOINT_UP ? 100 : 0;
}

static int tally_pct(const struct share_tally *tally, bool allows_ipv6_alone)
{
	bool is_ipv6_alone =
		allows_ipv6_alone && tally->sum_pct[TARGET_IPV4] <= 0 && tally->n[TARGET_IPV6];
	enum target_family family =
		tally->n[TARGET_IPV4] && !is_ipv6_alone ? TARGET_IPV4 : TARGET_IPV6;

	if (tally->sum_pct[family] > 0 && tally->sum_pct[family] < tally->n[family])
		return 1; /* one working address satisfies `min_share: 1` */
	/* Thirds must not add up to just below an integer. */
	return tally->n[family] ? (int)(tally->sum_pct[family] / tally->n[family] + 1e-6)
				: NO_SHARE;
}

/* From 0 to 1, for a host name that is up. */
static double host_passing_share(const struct endpoint_host *host, enum target_family family,
				 const struct endpoint_signals *signals)
{
	const struct target *target = target_set_find(signals->targets, host->name);
	struct share_tally tally = { 0 };

	for (size_t i = 0; target && i < target->families[family].n_addrs; i++) {
		const struct addr *addr = &target->families[family].addrs[i];

		tally_address(&tally, addr, endpoint_state_at(addr, &host->options, signals));
	}
	return tally.n[family] ? tally.sum_pct[family] / (100.0 * tally.n[family]) : 1;
}

int endpoint_share_pct(const struct endpoints *endpoints, const struct endpoint_signals *signals,
		       const struct nested_health *nested, size_t parent, bool pending_is_up,
		       bool allows_ipv6_alone)
{
	struct share_tally tally = { 0 };

	for (size_t i = 0; i < endpoints->n_addresses; i++)
		tally_address(&tally, &endpoints->addresses[i],
			      endpoint_state_at(&endpoints->addresses[i],
						&endpoints->address_options[i], signals));
	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		const struct endpoint_host *host = &endpoints->hosts[i];
		struct nested_name part;
		enum endpoint_state state =
			nested_health_of_host(nested, parent, host, signals, &part);
		enum target_family family =
			part.has == NESTED_IPV6 || host->options.family == ENDPOINT_IPV6
				? TARGET_IPV6
				: TARGET_IPV4;

		if (state == ENDPOINT_DRAINED || part.share_pct == NO_SHARE)
			continue;
		tally.n[family]++;
		if (state == ENDPOINT_UP)
			tally.sum_pct[family] +=
				part.share_pct * host_passing_share(host, family, signals);
		else if (state == ENDPOINT_PENDING && pending_is_up)
			tally.sum_pct[family] += 100;
	}
	return tally_pct(&tally, allows_ipv6_alone);
}

enum finding endpoint_share_of_static(const struct steer_region_conf *region,
				      const struct endpoint_signals *signals,
				      const struct failover_conf *conf, bool allows_ipv6_alone,
				      int *ret_share_pct)
{
	static const struct endpoint_options options;
	struct share_tally tally = { 0 };

	for (size_t i = 0; i < region->n_static_addresses; i++)
		tally_address(&tally, &region->static_addresses[i],
			      endpoint_state_at(&region->static_addresses[i], &options, signals));
	*ret_share_pct = tally_pct(&tally, allows_ipv6_alone);
	if (*ret_share_pct == NO_SHARE)
		return region->n_static_addresses ? FINDING_DRAINED : FINDING_UNKNOWN;
	if (tally.sum_pct[TARGET_IPV4] + tally.sum_pct[TARGET_IPV6] <= 0)
		return FINDING_ADDRESSES_FAIL;
	return endpoint_share_is_low(conf, *ret_share_pct) ? FINDING_LOW_SHARE : FINDING_STATIC;
}
