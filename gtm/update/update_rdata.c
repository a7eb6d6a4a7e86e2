/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/update/update_rdata.h"

#include "gtm/zone/rdata_check.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_build.h"

bool update_type_is_storable(uint16_t type)
{
	return rdata_check_type(type) && !zone_type_is_generated(type);
}

bool update_type_is_dnssec(uint16_t type)
{
	return zone_type_is_generated(type) || type == DNS_TYPE_DNSKEY || type == DNS_TYPE_CDS ||
	       type == DNS_TYPE_CDNSKEY;
}

bool update_type_is_singleton(uint16_t type)
{
	return type == DNS_TYPE_CNAME || type == DNS_TYPE_SOA || type == DNS_TYPE_DNAME ||
	       type == ZONE_ALIAS_TYPE;
}

bool update_rdata_is_valid(uint16_t type, struct span rdata)
{
	if (!update_type_is_storable(type) || WIRE_RECORD_HEAD + rdata.len > UPDATE_MAX_RRSET_BYTES)
		return false;
	if (type == ZONE_ALIAS_TYPE && rdata.len == 1) /* the root */
		return false;
	return rdata_check_fields(type, rdata);
}

static bool is_in_rdata_name(uint16_t type, struct span rdata, size_t i)
{
	struct span names = type == ZONE_ALIAS_TYPE ? rdata : zone_type_names(type, rdata);

	return names.len && rdata.at + i >= names.at && rdata.at + i < names.at + names.len;
}

int update_rdata_compare(uint16_t type, struct span a, struct span b)
{
	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	for (size_t i = 0; i < a.len; i++) {
		if (a.at[i] == b.at[i])
			continue;
		int order = a.at[i] - b.at[i], folded = wire_lower(a.at[i]) - wire_lower(b.at[i]);
		if (order != folded && is_in_rdata_name(type, a, i))
			order = folded;
		if (order)
			return order;
	}
	return 0;
}

int update_soa_set_serial(struct rrset_edit *soa, uint32_t serial, struct arena *arena)
{
	struct span old = soa->rdata[0], *rdata = ARENA_NEW(arena, struct span);
	uint8_t *bytes = arena_take_bytes(arena, old.len);

	MUST(soa->n_rdata == 1 && old.len > SOA_TAIL);
	if (!rdata || !bytes)
		return err_new(-ENOMEM);
	memcpy(bytes, old.at, old.len);
	wire_put_u32(bytes + old.len - SOA_TAIL, serial);
	*rdata = span_of(bytes, old.len);
	soa->rdata = rdata;
	return 0;
}
