/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire_read: iterates over an RRset's records and decompresses their names. It serves
 * transfers and signing, not queries.
 */
#pragma once

#include "gtm/zone/rrset_wire.h"

enum { IMAGE_READ_ROOM = 65535 + 512 };

struct image_reader {
	const struct rr_image *set;
	uint8_t *packet;  /* borrowed; holds the RRset as in an answer */
	size_t start, at; /* the RRset's offset, and the position within it */
	size_t next_name;
};

/* `zone` is the apex. `packet` needs space for WIRE_QUESTION_AT bytes, the apex and the RRset: at
 * most RRSET_READ_BYTES. */
void image_read_begin(struct image_reader *reader, struct span zone, const struct rr_image *set,
		      uint8_t *packet);
/* Copies the next RDATA to `rdata` (65535 bytes). Returns false at the end. */
bool image_read_next(struct image_reader *reader, uint8_t *rdata, size_t *ret_len);
