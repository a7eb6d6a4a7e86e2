/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire_read: the records of a set one after the other, with the names in their data written
 * out: for who gives them away, not for who answers.
 */
#pragma once

#include "gtm/zone/rrset_wire.h"

enum { IMAGE_READ_ROOM = 65535 + 512 };

struct image_reader {
	const struct rr_image *set;
	uint8_t *packet;  /* borrowed; with the set in it as in an answer */
	size_t start, at; /* of the set, and in it */
	size_t next_name;
};

/* `zone`: its name. `packet` has room for IMAGE_QUESTION_AT, that name and the set: at most
 * IMAGE_READ_ROOM bytes. */
void image_read_begin(struct image_reader *reader, struct span zone, const struct rr_image *set,
		      uint8_t *packet);
/* The data of the next record into `rdata` (65535 bytes); its length. False: there is none. */
bool image_read_next(struct image_reader *reader, uint8_t *rdata, size_t *ret_len);
