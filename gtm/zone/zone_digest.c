/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_digest: sums a hash of each distinct record, and of the TTL that its RRset is served with.
 */
#include "gtm/zone/zone_digest.h"

#include "gtm/zone/record_types.h"
#include "gtm/zone/zone_build.h"

/* A ZONEMD record covers the signatures (RFC 8976). */
static bool is_digested(const struct zone_item *item)
{
	bool is_from_signer = item->type == DNS_TYPE_DNSKEY || item->type == DNS_TYPE_CDS ||
			      item->type == DNS_TYPE_CDNSKEY || item->type == DNS_TYPE_ZONEMD;

	return item->type != ZONE_STEERED && !zone_type_is_generated(item->type) &&
	       !(is_from_signer && item->key_len == 0);
}

static uint64_t digest_zone_rdata(const struct zone_item *item, uint64_t hash)
{
	struct span rdata = zone_item_rdata(item), names = zone_type_names(item->type, rdata);
	size_t from = names.len ? (size_t)(names.at - rdata.at) : 0, to = from + names.len;
	uint8_t lower[ZONE_MAX_NAME];

	hash = hash_fixed(span_first(rdata, from), hash);
	while (from < to) {
		size_t n = 0;

		while (from < to && n < sizeof(lower))
			lower[n++] = wire_lower(rdata.at[from++]);
		hash = hash_fixed(span_of(lower, n), hash);
	}
	size_t serial_bytes = item->type == DNS_TYPE_SOA ? sizeof(uint32_t) : 0;
	return hash_fixed(span_from(rdata, to + serial_bytes), hash);
}

uint64_t zone_digest_items(const struct zone_item *items, size_t n_items)
{
	uint64_t sum = 0;

	for (size_t first = 0, end = 0; first < n_items; first = end) {
		const struct zone_item *set = &items[first];
		uint64_t owner = hash_fixed(zone_item_key(set), set->type), records = 0;
		uint32_t ttl_s = set->ttl_s;

		for (; end < n_items && items[end].type == set->type &&
		       span_eq(zone_item_key(&items[end]), zone_item_key(set));
		     end++) {
			ttl_s = MIN(ttl_s, items[end].ttl_s);
			if (end == first || !span_eq(zone_item_rdata(&items[end]),
						     zone_item_rdata(&items[end - 1])))
				records += digest_zone_rdata(&items[end], owner);
		}
		if (is_digested(set))
			sum += hash_fixed(zone_item_key(set), records + ttl_s);
	}
	return sum;
}

uint64_t zone_digest(const struct zone *zone)
{
	return zone->digest;
}
