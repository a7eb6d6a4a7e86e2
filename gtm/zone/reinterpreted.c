/* SPDX-License-Identifier: Apache-2.0
 *
 * reinterpreted: follows the rules of semantic_checks.c and gtm/conf/alias_record_checks.c.
 */
#include "gtm/zone/reinterpreted.h"

#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/wire.h"

#define AS_ALIAS       "type 65401 is an ALIAS, but this record "
#define USE_OTHER_TYPE ": remove it, or use another private type"

/* The last type stands for all others. */
static const uint16_t exclusive_types[] = { ZONE_STEERED,  DNS_TYPE_CNAME,  DNS_TYPE_DNAME,
					    DNS_TYPE_SOA,  ZONE_ALIAS_TYPE, DNS_TYPE_A,
					    DNS_TYPE_AAAA, DNS_TYPE_NS };

/* One record of each of those types that a name keeps. `rdata` is NULL for none. */
struct kept_records {
	struct zone_item of_type[ARRAY_LEN(exclusive_types)];
};

static void keep_record(struct kept_records *kept, const struct zone_item *item)
{
	size_t i = 0;

	while (i + 1 < ARRAY_LEN(exclusive_types) && exclusive_types[i] != item->type)
		i++;
	if (!zone_type_is_generated(item->type))
		kept->of_type[i] = *item;
}

static bool record_excludes(const struct zone_item *a, const struct zone_item *b)
{
	if (a->type == b->type)
		return !span_eq(zone_item_rdata(a), zone_item_rdata(b)) &&
		       (a->type == DNS_TYPE_CNAME || a->type == DNS_TYPE_DNAME ||
			a->type == DNS_TYPE_SOA || a->type == ZONE_ALIAS_TYPE);
	if (a->type == ZONE_STEERED)
		return zone_item_is_shadowed(b, a);
	if (a->type == ZONE_ALIAS_TYPE)
		return b->type == DNS_TYPE_A || b->type == DNS_TYPE_AAAA;
	return a->type == DNS_TYPE_CNAME && !zone_type_is_generated(b->type);
}

static const char *find_record_conflict(const struct kept_records *kept,
					const struct zone_item *item, bool is_presigned)
{
	bool is_alias = item->type == ZONE_ALIAS_TYPE;
	uint8_t target[ZONE_MAX_NAME];

	if (is_alias && !wire_read_name(zone_item_rdata(item), 0, target))
		return AS_ALIAS "has data that is not a domain name" USE_OTHER_TYPE;
	if (is_alias && is_presigned)
		return AS_ALIAS "is in a pre-signed zone" USE_OTHER_TYPE;
	for (size_t i = 0; i < ARRAY_LEN(kept->of_type); i++) {
		const struct zone_item *other = &kept->of_type[i];

		if (!other->rdata ||
		    !(record_excludes(item, other) || record_excludes(other, item)))
			continue;
		if (is_alias)
			return AS_ALIAS "is at a name that is steered, or has addresses or another "
					"target" USE_OTHER_TYPE;
		return "the record conflicts with another record or the steering of its name: "
		       "write the intended owner on its line, without quotes";
	}
	return NULL;
}

static bool has_signed_soa(const struct zone_item *items, size_t n)
{
	for (size_t i = 0; i < n && items[i].key_len == 0; i++) {
		if (items[i].type == DNS_TYPE_RRSIG && items[i].rdata_len >= 2 &&
		    wire_get_u16(items[i].rdata) == DNS_TYPE_SOA)
			return true;
	}
	return false;
}

size_t reinterpreted_drop_conflicts(struct zone_item *items, size_t n, zone_error_fn report,
				    void *arg)
{
	bool is_presigned = has_signed_soa(items, n);
	size_t n_kept = 0;

	for (size_t first = 0, end; first < n; first = end) {
		struct kept_records kept = { 0 };

		end = first + zone_items_of_name(items + first, n - first);
		for (size_t i = first; i < end; i++) {
			if (!items[i].pos.is_reinterpreted)
				keep_record(&kept, &items[i]);
		}
		for (size_t i = first; i < end; i++) {
			const char *conflict =
				items[i].pos.is_reinterpreted
					? find_record_conflict(&kept, &items[i], is_presigned)
					: NULL;

			if (conflict) {
				report(items[i].pos, conflict, arg);
				continue;
			}
			keep_record(&kept, &items[i]);
			items[n_kept++] = items[i];
		}
	}
	return n_kept;
}
