/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_subnets: finds subnets by sampling the start of every public /16 in the table that
 * answers queries. That works for every policy, pin and override.
 */
#include "gtm/steer/drill_subnets.h"

#include "gtm/steer/table_rows.h"

enum { FIRST_MULTICAST = 224, SUBNET_BITS = 20 };

/* Ignores health and load. -1: there is none. */
static int first_choice(const struct steer_table *table, size_t name, const uint8_t ip[4])
{
	const struct addr addr = addr_from_ip(span_of(ip, 4), 0);
	const struct client_net client = client_net_of_ecs(1, 24, span_of(ip, 3), &addr);
	const struct span order = steer_route(table, name, STEER_A, &client).order;

	for (size_t i = 0; i < order.len && order.at[i] != table->everywhere; i++) {
		if (table->rows[name].known & region_bit(order.at[i]))
			return order.at[i];
	}
	return -1;
}

void drill_subnets_find(const struct steer_table *table, size_t name,
			struct prefix ret_subnets[STEER_MAX_REGIONS])
{
	uint8_t best[STEER_MAX_REGIONS] = { 0 };
	region_set wanted = table->rows[name].known;

	memset(ret_subnets, 0, STEER_MAX_REGIONS * sizeof(*ret_subnets));
	for (unsigned block = 1 << 8; wanted && block < FIRST_MULTICAST << 8; block++) {
		uint8_t ip[4] = { (uint8_t)(block >> 8), (uint8_t)block, 0, 0 };
		const int region = ip[0] == 10 || ip[0] == 127 ? -1 : first_choice(table, name, ip);

		if (region < 0 || !(wanted & region_bit((uint8_t)region)))
			continue;
		do
			ip[2]++;
		while (ip[2] < SUBNETS_N_NETWORKS && first_choice(table, name, ip) == region);
		if (ip[2] <= best[region])
			continue;
		best[region] = ip[2];
		ret_subnets[region] =
			(struct prefix){ .ip = { ip[0], ip[1] }, .len = 4, .bits = SUBNET_BITS };
		if (ip[2] == SUBNETS_N_NETWORKS)
			wanted &= ~region_bit((uint8_t)region);
	}
}

bool drill_subnets_is_ipv6_only(const struct steer_table *table, size_t name)
{
	return !steer_has_family(table, &table->rows[name], STEER_A) &&
	       steer_has_family(table, &table->rows[name], STEER_AAAA);
}
