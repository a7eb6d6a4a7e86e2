/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire_read: places the RRset after the apex, as in an answer, so that its pointers resolve.
 */
#include "gtm/zone/rrset_wire_read.h"

#include <string.h>

#include "gtm/zone/wire.h"

enum { LENGTH_AT = 10 };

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
