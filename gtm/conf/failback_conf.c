/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/failback_conf.h"

#include "gtm/policy/active_regions.h"

/* The rows of these services in the rescue record (rescue_record.h), which also names regions. */
enum { MAX_RESCUE_BYTES = 28 * 1024, RESCUE_ROW_BYTES = 7 };

static bool is_address_of_region(const struct steer_conf *steer, const struct steer_name_conf *name,
				 uint8_t index, const struct addr *addr)
{
	const struct steer_region_conf *region = &steer->regions[index];
	const struct endpoints *endpoints = steer_name_endpoints(name, index);

	return addrs_have_ip(region->static_addresses, region->n_static_addresses, addr) ||
	       prefixes_have(region->addresses, region->n_addresses, addr) ||
	       (endpoints && endpoints_have(endpoints, NULL, addr));
}

static void check_neutral_fallback(struct conf *conf, const struct steer_conf *steer,
				   const struct steer_name_conf *name)
{
	for (size_t i = 0; i < name->n_fallback * name->n_regions; i++) {
		const struct addr *addr = &name->fallback[i / name->n_regions];
		uint8_t region = name->regions[i % name->n_regions];

		if (!is_address_of_region(steer, name, region, addr))
			continue;
		conf_error(conf, addr,
			   "%s has `failback: manual`, but this fallback would send clients to %s "
			   "even while it is passive: remove it, or use an address outside the "
			   "name's regions",
			   name->name, steer->regions[region].name);
		return;
	}
}

static void check_manual_name(struct conf *conf, const struct gtm_conf *gtm,
			      const struct gtm_steer_conf *from, const struct steer_name_conf *name)
{
	if (name->policy != STEER_FAILOVER || name->n_regions < 2)
		conf_error(
			conf, &from->failback,
			"`failback: manual` needs `policy: failover` and at least two `regions`, "
			"with the primary first");
	if (from->n_overrides)
		conf_error(
			conf, &from->overrides,
			"`failback: manual` sends all clients to one region: remove `overrides`");
	if (!gtm->cluster.set && !gtm->state_directory)
		conf_error(conf, &from->failback,
			   "`failback: manual` must keep the active region across restarts: set "
			   "`state_directory`");
	else if (!gtm->cluster.set)
		conf_warn(
			conf, &from->failback,
			"without `cluster`, GTMs do not share the active region and may disagree: "
			"join them in a cluster, unless this is the only GTM");
}

static bool has_same_failback(const struct steer_name_conf *a, const struct steer_name_conf *b)
{
	return a->failback == b->failback &&
	       (a->failback == FAILBACK_AUTO ||
		span_eq(span_of(a->regions, a->n_regions), span_of(b->regions, b->n_regions)));
}

void failback_conf_check(struct conf *conf, const struct gtm_conf *gtm,
			 const struct steer_conf *steer)
{
	const struct steer_name_conf *name = steer->names;
	size_t n_services = 0, n_bytes = 0;

	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++, name++) {
			const struct gtm_steer_conf *from = &gtm->dns.zones[i].steer[k];
			const struct steer_name_conf *lead =
				steer->services[steer_conf_service(steer, name->service)].lead;

			if (!has_same_failback(name, lead))
				conf_error(
					conf, &from->name,
					"%s and %s share the service \"%s\", which has one active "
					"region: give both `failback: manual` and the same "
					"`regions`",
					name->name, lead->name, name->service);
			if (name->failback == FAILBACK_AUTO)
				continue;
			check_manual_name(conf, gtm, from, name);
			check_neutral_fallback(conf, steer, name);
			if (name != lead || n_services > MAX_ACTIVE_REGIONS ||
			    n_bytes > MAX_RESCUE_BYTES)
				continue;
			n_bytes += strlen(name->service) + 1 + RESCUE_ROW_BYTES * name->n_regions;
			if (++n_services > MAX_ACTIVE_REGIONS || n_bytes > MAX_RESCUE_BYTES)
				conf_error(
					conf, &from->failback,
					"too many services have `failback: manual` (at most %zu "
					"with these names and regions): let names that fail over "
					"together share a `service`",
					n_services - 1);
		}
	}
}
