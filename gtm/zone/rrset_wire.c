/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire: copies an RRset into an answer, and builds single-address RRsets.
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
