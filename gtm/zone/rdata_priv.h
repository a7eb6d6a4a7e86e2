/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_priv: what rdata_parse.c shares with rdata_svcb.c and ldns_compat.c. Functions that
 * return bool return false for invalid text, and leave the reason in `message`.
 */
#pragma once

#include "core/base/buf.h"
#include "gtm/zone/record_types.h"

struct field_parser {
	struct span rest;   /* text that is not parsed yet */
	struct span origin; /* wire form */
	struct buf out, scratch;
	const char *field;        /* the name of the current field */
	struct span token;        /* the current token; SPAN_NONE at the end of the record */
	struct span dotless_name; /* the last name without a dot; may be empty */
	char message[512];        /* the error, or after success a warning */
};

/* Parses the remaining SVCB parameters, and appends them in key order (rdata_svcb.c). */
bool zone_svcb_read(struct field_parser *parser);

/* These convert the current token and append it. */
bool field_add_u16(struct field_parser *parser);
bool field_add_ipv4(struct field_parser *parser);
bool field_add_ipv6(struct field_parser *parser);
bool field_add_base64(struct field_parser *parser);
/* Appends the current token to `to`, with its escapes decoded. */
bool field_unescape(struct field_parser *parser, struct buf *to);

/* These set the message and return false. */
__attribute__((format(printf, 2, 3))) bool field_fail(struct field_parser *parser, const char *fmt,
						      ...);
bool field_expected(struct field_parser *parser, const char *what); /* names the field and token */

/* Appends the wire form to `out`. Returns 1 on success, 0 if ldns rejects the text, or -ENOMEM. */
int read_rdata_lenient(struct span type, struct span text, struct span origin, struct buf *out,
		       uint16_t *ret_type);
