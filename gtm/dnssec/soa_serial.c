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

/* Keys may change within the second in which the zone was signed, and updates raise the serial too.
 */
uint32_t zone_signer_next_serial(const struct zone_signer *signer, const struct zone *zone)
{
	uint32_t serial = signer->first_serial + (uint32_t)(signer->now_s - YEAR_2026_S);

	return zone_serial_is_newer(serial, zone->serial) ? serial : zone->serial + 1;
}

/* An update or a renewal may have used this second's serial. A file whose serial was lowered does
 * not follow the served one, because a restart would take that back. */
bool soa_serial_continues(const struct zone_signer *was, const struct zone_signer *is)
{
	return was && was->bumps_serial &&
	       !zone_serial_is_newer(was->first_serial, is->first_serial);
}

/* Signing raises the serial with the clock, so only a lower serial in the file can hold it back. */
bool soa_serial_is_stale(const struct zone *old, const struct zone *zone,
			 const struct zone_signer *was, const struct zone_signer *is)
{
	if (zone_serial_is_newer(zone_serial(zone), zone_serial(old)))
		return false;
	if (was && is)
		return zone_serial_is_newer(was->first_serial, is->first_serial);
	return !zone_is_same(zone_static(old), zone_static(zone));
}
