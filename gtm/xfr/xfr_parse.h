/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_parse: converts the records of an AXFR (RFC 5936 2.2) or IXFR (RFC 1995 4) response into zone
 * file lines. One thread at a time.
 */
#pragma once

#include "core/base/buf.h"

enum xfr_parse_part {
	XFR_PARSE_NOTHING, /* no record yet */
	XFR_PARSE_SOA,
	XFR_PARSE_ZONE,
	XFR_PARSE_REMOVED, /* IXFR: records that the next version lacks */
	XFR_PARSE_ADDED,
	XFR_PARSE_END, /* complete */
};

struct xfr_parser {
	enum xfr_parse_part part;
	bool is_diff;            /* `text` is a patch, not a zone file */
	bool is_ixfr;            /* IXFR was requested... */
	uint32_t local_serial;   /* ...from this serial */
	uint32_t new_serial, at; /* the primary's serial, and the one reached so far */
	struct buf text;
	struct ldns_struct_buffer *scratch; /* owned; ldns_buffer */
	struct zone_rdata *reader; /* owned; verifies that the text parses back to the same data */
};

/* Errors: -ENOMEM. */
int xfr_parse_init(struct xfr_parser *parser, size_t max_bytes);
void xfr_parse_fini(struct xfr_parser *parser); /* a zeroed one is fine */
/* Resets the parser. `local_serial` is the serial in the IXFR request, or NULL for AXFR. */
void xfr_parse_begin(struct xfr_parser *parser, const uint32_t *local_serial);
/* Parses the answer section of the next message. Returns NULL, or an error as static text. The
 * transfer is complete when .part is XFR_PARSE_END. */
const char *xfr_parse_message(struct xfr_parser *parser, struct span message);
/* Returns false if the answer section does not begin with an SOA. */
bool xfr_parse_serial(struct span message, uint32_t *ret_serial);
