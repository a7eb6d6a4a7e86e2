/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_ttl: the TTLs of a steered name's answers.
 *
 * An empty answer (NODATA) for an address family that the name can have by its configuration may
 * end with a failover, so it expires like an address. For any other family, the zone's negative TTL
 * applies.
 */
#include "core/base/obj.h"
#include "gtm/steer/table_rows.h"

uint32_t steer_row_ttl_s(const struct steer_table *table, const struct steer_row *row,
			 const struct steer_name_conf *name)
{
	bool any_down = false;

	for (size_t i = 0; i < name->n_regions; i++) {
		const struct site_status *status = &row->statuses[name->regions[i]];

		any_down |= (status->finding != FINDING_UNKNOWN && !status->is_up) ||
			    status->errors.shed_permille || status->keeps_excess;
	}
	return steer_name_ttl_s(name, any_down || table->decision->is_cut_off);
}

/* A region that is returning from a high error rate has a shorter TTL than its name. */
uint32_t steer_site_ttl_s(const struct steer_table *table, size_t name, int region)
{
	const struct steer_row *row = &table->rows[name];

	if (region >= 0 && region != table->everywhere && row->statuses[region].errors.is_on_trial)
		return MIN(row->ttl_s, (uint32_t)ERROR_TRIAL_TTL_S);
	return row->ttl_s;
}

bool steer_site_may_have(const struct steer_conf *conf, const struct steer_name_conf *name,
			 uint8_t index, enum steer_family family)
{
	const struct steer_region_conf *region = &conf->regions[index];
	const struct endpoints *endpoints = steer_name_endpoints(name, index);
	size_t len = family == STEER_A ? 4 : 16;
	bool has = false;

	for (size_t i = 0; endpoints && !has && i < endpoints->n_hosts; i++)
		has = nested_health_families(&endpoints->hosts[i]) >> family & 1;
	for (size_t i = 0; endpoints && !has && i < endpoints->n_addresses; i++)
		has = addr_ip(&endpoints->addresses[i]).len == len;
	if (endpoints)
		return has;
	for (size_t i = 0; !has && i < region->n_addresses; i++)
		has = region->addresses[i].len == len;
	for (size_t i = 0; !has && i < region->n_static_addresses; i++)
		has = addr_ip(&region->static_addresses[i]).len == len;
	return has;
}

void mark_families(const struct steer_conf *conf, const struct steer_name_conf *name,
		   struct steer_row *row)
{
	for (enum steer_family family = STEER_A; family <= STEER_AAAA; family++) {
		bool has = row->n_fallback[family] > 0;

		for (size_t i = 0; !has && i < name->n_regions; i++)
			has = steer_site_may_have(conf, name, name->regions[i], family);
		row->may_have[family] = has;
	}
}
