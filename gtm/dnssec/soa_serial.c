/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/soa_serial.h"

#include "gtm/zone/zone_build.h"

enum { YEAR_2026_S = 1767225600, SERIAL_FROM_END = 20 };

/* The zone has a second SOA record, for negative answers. */
void soa_serial_set(struct zone *zone, uint32_t serial)
{
	const struct zone_node *nodes[] = { zone_first(zone), zone_negative_soa(zone) };

	for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
		const struct rrset_wire *soa = zone_node_rrset(nodes[i], DNS_TYPE_SOA);
		size_t end = (size_t)(soa->bytes + soa->len - zone->nodes);
		wire_put_u32(zone->nodes + end - SERIAL_FROM_END, serial);
	}
	zone->serial = serial;
}

uint32_t soa_serial_after_updates(const struct zone *zone, uint64_t n_versions)
{
	return zone_serial(zone) + (uint32_t)n_versions;
}

uint32_t soa_serial_clock(int64_t now_s)
{
	return (uint32_t)(now_s - YEAR_2026_S);
}

/* Keys may change within the second in which the zone was signed, and updates raise the serial too.
 */
uint32_t zone_signer_next_serial(const struct zone_signer *signer, const struct zone *zone)
{
	uint32_t serial = signer->first_serial + soa_serial_clock(signer->now_s);

	return zone_serial_is_newer(serial, zone->serial) ? serial : zone->serial + 1;
}
