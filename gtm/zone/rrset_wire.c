/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire: copies an RRset into an answer, reads its records, and builds address RRsets.
 */
#include "gtm/zone/rrset_wire.h"

#include <stdlib.h>

#include "gtm/zone/wire.h"

enum { TYPE_A = 1, TYPE_AAAA = 28, CLASS_IN = 1, TTL_AT = 6, LENGTH_AT = 10 };

void rrset_put(const struct rrset_wire *rrset, const struct rrset_dest *dest)
{
	uint8_t *start = dest->packet + dest->at;
	const struct rrset_name *names = rrset_names(rrset);

	memcpy(start, rrset->bytes, rrset->len);
	if (dest->owner_at != WIRE_QUESTION_AT) {
		for (uint8_t *at = start; at < start + rrset->len;
		     at += WIRE_RECORD_HEAD + wire_get_u16(at + LENGTH_AT))
			wire_put_u16(at, (uint32_t)(WIRE_POINTER | dest->owner_at));
	}
	for (size_t i = 0; i < rrset->n_names; i++) {
		if (!names[i].pointer_at)
			continue;
		uint8_t *at = start + names[i].pointer_at;
		wire_put_u16(at, (uint32_t)(wire_get_u16(at) +
					    (names[i].from_zone ? dest->zone_at : dest->at)));
	}
}

uint32_t rrset_ttl_s(const struct rrset_wire *rrset)
{
	return wire_get_u32(rrset->bytes + TTL_AT);
}

struct rrset_wire *rrset_address(const struct addr *addr, uint32_t ttl_s)
{
	struct span ip = addr_ip(addr);
	struct rrset_wire *rrset = malloc(sizeof(*rrset) + rrset_align(WIRE_RECORD_HEAD + ip.len));

	if (!rrset)
		return NULL;
	*rrset = (struct rrset_wire){ .type = ip.len == 4 ? TYPE_A : TYPE_AAAA,
				      .n_records = 1,
				      .len = (uint16_t)(WIRE_RECORD_HEAD + ip.len) };
	wire_put_head(rrset->bytes, rrset->type, ttl_s, ip.len);
	memcpy(rrset->bytes + WIRE_RECORD_HEAD, ip.at, ip.len);
	return rrset;
}

/* Places the RRset after the apex, as in an answer, so that its pointers resolve. */
void rrset_read_begin(struct rrset_reader *reader, struct span zone, const struct rrset_wire *set,
		      uint8_t *packet)
{
	size_t start = WIRE_QUESTION_AT + zone.len;

	*reader = (struct rrset_reader){ .set = set, .packet = packet, .start = start };
	memcpy(packet + WIRE_QUESTION_AT, zone.at, zone.len);
	rrset_put(set, &(struct rrset_dest){ packet, start, WIRE_QUESTION_AT, WIRE_QUESTION_AT });
}

bool rrset_read_next(struct rrset_reader *reader, uint8_t *rdata, size_t *ret_len)
{
	const struct rrset_wire *set = reader->set;
	const uint8_t *bytes = reader->packet + reader->start;
	const struct rrset_name *names = rrset_names(set);
	struct span packet = span_of(reader->packet, reader->start + set->len);
	size_t len = 0;

	if (reader->at >= set->len)
		return false;
	size_t at = reader->at + WIRE_RECORD_HEAD;
	size_t rdata_end = at + wire_get_u16(bytes + reader->at + LENGTH_AT);
	for (; reader->next_name < set->n_names && names[reader->next_name].at < rdata_end;
	     reader->next_name++) {
		const struct rrset_name *name = &names[reader->next_name];
		if (!name->pointer_at)
			continue;
		memcpy(rdata + len, bytes + at, name->at - at);
		len += name->at - at;
		len += wire_copy_name(packet, reader->start + name->at, rdata + len);
		at = name->pointer_at + 2u;
	}
	memcpy(rdata + len, bytes + at, rdata_end - at);
	*ret_len = len + rdata_end - at;
	reader->at = rdata_end;
	return true;
}
