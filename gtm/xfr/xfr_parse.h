/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_parse: converts the records of an AXFR (RFC 5936 2.2) or IXFR (RFC 1995 4) response into zone
 * file lines. One thread at a time.
 */
#pragma once

#include "core/base/buf.h"

enum incoming_part {
	INCOMING_NOTHING, /* no record yet */
	INCOMING_SOA,
	INCOMING_ZONE,
	INCOMING_REMOVED, /* IXFR: records that the next version lacks */
	INCOMING_ADDED,
	INCOMING_END, /* complete */
};

struct incoming {
	enum incoming_part part;
	bool is_difference;  /* `text` is a patch, not a zone file */
	bool has_ours;       /* IXFR was requested... */
	uint32_t ours;       /* ...from this serial */
	uint32_t theirs, at; /* the primary's serial, and the one reached so far */
	struct buf text;
	struct ldns_struct_buffer *word; /* owned; ldns_buffer */
	struct zone_rdata *reader; /* owned; verifies that the text parses back to the same data */
};

/* Errors: -ENOMEM. */
int incoming_init(struct incoming *incoming, size_t max_bytes);
void incoming_fini(struct incoming *incoming); /* a zeroed one is fine */
/* Resets the parser. `local_serial` is the serial in the IXFR request, or NULL for AXFR. */
void incoming_begin(struct incoming *incoming, const uint32_t *ours);
/* Parses the answer section of the next message. Returns NULL, or an error as static text. The
 * transfer is complete when .part is XFR_PARSE_END. */
const char *incoming_take(struct incoming *incoming, struct span message);
/* Returns false if the answer section does not begin with an SOA. */
bool incoming_read_serial(struct span message, uint32_t *ret_serial);
