/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_parse: what a primary sends of a zone, record by record, into the lines of a zone's file: all
 * of it (RFC 5936 2.2), or what has changed since our version (RFC 1995 4). One thread at a time.
 */
#pragma once

#include "core/base/buf.h"

enum incoming_part {
	INCOMING_NOTHING, /* so far */
	INCOMING_SOA,
	INCOMING_ZONE,
	INCOMING_REMOVED, /* a difference: what the next version has not */
	INCOMING_ADDED,
	INCOMING_END, /* it is whole */
};

struct incoming {
	enum incoming_part part;
	bool is_difference;  /* `text` is for zone_patch(); else it is the zone's file */
	bool has_ours;       /* it was asked for what has changed since... */
	uint32_t ours;       /* ...this serial */
	uint32_t theirs, at; /* their version, and the one that the differences have led to */
	struct buf text;
	struct ldns_struct_buffer *word; /* owned; ldns' own name */
	struct zone_rdata *reader; /* owned; reads what was written, to see that it is the same */
};

/* `has_ours`: a difference is as good as the whole zone. Errors: -ENOMEM. */
int incoming_init(struct incoming *incoming, size_t max_bytes);
void incoming_fini(struct incoming *incoming); /* a zeroed one is fine */
/* From the beginning. `ours`: the serial of the version that a difference may begin with; NULL: the
 * whole zone was asked for. */
void incoming_begin(struct incoming *incoming, const uint32_t *ours);
/* The answers of one message, in order. NULL: go on, until .part is INCOMING_END; else what is
 * wrong, as static text. */
const char *incoming_take(struct incoming *incoming, struct span message);
/* What the message says of the zone's version. False: nothing. */
bool incoming_read_serial(struct span message, uint32_t *ret_serial);
