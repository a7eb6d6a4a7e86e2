/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire: copies an RRset into an answer, reads its records, and builds address RRsets.
 */
#include "gtm/zone/rrset_wire.h"

#include <stdlib.h>

#include "gtm/zone/wire.h"

enum { TYPE_A = 1, TYPE_AAAA = 28, CLASS_IN = 1, TTL_AT = 6, LENGTH_AT = 10 };

void image_put(const struct rr_image *image, const struct image_place *place)
{
	uint8_t *start = place->packet + place->at;
	const struct image_name *names = image_names(image);

	memcpy(start, image->bytes, image->len);
	if (place->owner_at != IMAGE_QUESTION_AT) {
		for (uint8_t *at = start; at < start + image->len;
		     at += IMAGE_RECORD_HEAD + wire_get_u16(at + LENGTH_AT))
			wire_put_u16(at, (uint32_t)(WIRE_POINTER | place->owner_at));
	}
	for (size_t i = 0; i < image->n_names; i++) {
		if (!names[i].pointer_at)
			continue;
		uint8_t *at = start + names[i].pointer_at;
		wire_put_u16(at, (uint32_t)(wire_get_u16(at) +
					    (names[i].from_zone ? place->zone_at : place->at)));
	}
}

uint32_t image_ttl_s(const struct rr_image *image)
{
	return wire_get_u32(image->bytes + TTL_AT);
}

struct rr_image *image_address(const struct addr *addr, uint32_t ttl_s)
{
	struct span ip = addr_ip(addr);
	struct rr_image *image = malloc(sizeof(*image) + image_align(IMAGE_RECORD_HEAD + ip.len));

	if (!image)
		return NULL;
	*image = (struct rr_image){ .type = ip.len == 4 ? TYPE_A : TYPE_AAAA,
				    .n_records = 1,
				    .len = (uint16_t)(IMAGE_RECORD_HEAD + ip.len) };
	wire_put_head(image->bytes, image->type, ttl_s, ip.len);
	memcpy(image->bytes + IMAGE_RECORD_HEAD, ip.at, ip.len);
	return image;
}

/* Places the RRset after the apex, as in an answer, so that its pointers resolve. */
void image_read_begin(struct image_reader *reader, struct span zone, const struct rr_image *set,
		      uint8_t *packet)
{
	size_t start = IMAGE_QUESTION_AT + zone.len;

	*reader = (struct image_reader){ .set = set, .packet = packet, .start = start };
	memcpy(packet + IMAGE_QUESTION_AT, zone.at, zone.len);
	image_put(set,
		  &(struct image_place){ packet, start, IMAGE_QUESTION_AT, IMAGE_QUESTION_AT });
}

bool image_read_next(struct image_reader *reader, uint8_t *rdata, size_t *ret_len)
{
	const struct rr_image *set = reader->set;
	const uint8_t *bytes = reader->packet + reader->start;
	const struct image_name *names = image_names(set);
	struct span packet = span_of(reader->packet, reader->start + set->len);
	size_t len = 0;

	if (reader->at >= set->len)
		return false;
	size_t at = reader->at + IMAGE_RECORD_HEAD;
	size_t end = at + wire_get_u16(bytes + reader->at + LENGTH_AT);
	for (; reader->next_name < set->n_names && names[reader->next_name].at < end;
	     reader->next_name++) {
		const struct image_name *name = &names[reader->next_name];
		if (!name->pointer_at)
			continue;
		memcpy(rdata + len, bytes + at, name->at - at);
		len += name->at - at;
		len += wire_copy_name(packet, reader->start + name->at, rdata + len);
		at = name->pointer_at + 2u;
	}
	memcpy(rdata + len, bytes + at, end - at);
	*ret_len = len + end - at;
	reader->at = end;
	return true;
}
