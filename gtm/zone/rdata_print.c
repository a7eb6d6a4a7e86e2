/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/rdata_print.h"

#include <ctype.h>

#include <ldns/ldns.h>

#include "core/base/obj.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

/* ldns leaves quotes in names unescaped, and a dollar sign at the start of a line is a directive.
 */
void rdata_print_name(struct buf *text, struct span name, bool lower)
{
	if (name.len == 1)
		buf_add_byte(text, '.');
	for (; name.len > 1; name = wire_parent(name)) {
		for (unsigned i = 1; i <= name.at[0]; i++) {
			uint8_t c = name.at[i];

			if (isalnum(c) || (c && strchr("-_*", c)))
				buf_add_byte(text, lower ? wire_lower(c) : c);
			else
				buf_printf(text, "\\%03u", c);
		}
		buf_add_byte(text, '.');
	}
}

bool rdata_print_fields(struct buf *text, const ldns_rr *rr, ldns_buffer *scratch)
{
	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);

		buf_add_byte(text, ' ');
		if (ldns_rdf_get_type(rdf) == LDNS_RDF_TYPE_DNAME) {
			rdata_print_name(text, span_of(ldns_rdf_data(rdf), ldns_rdf_size(rdf)),
					 false);
			continue;
		}
		ldns_buffer_clear(scratch);
		if (ldns_rdf2buffer_str(scratch, rdf) != LDNS_STATUS_OK)
			return false;
		buf_add(text, span_of(ldns_buffer_begin(scratch), ldns_buffer_position(scratch)));
	}
	return !text->failed && ldns_rr_rd_count(rr) > 0;
}

void rdata_print_generic(struct buf *text, struct span rdata)
{
	buf_printf(text, "\\# %zu", rdata.len);
	for (size_t i = 0; i < rdata.len; i++)
		buf_printf(text, "%s%02x", i ? "" : " ", rdata.at[i]);
}

static bool print_rdata_by_type(struct buf *text, uint16_t type, struct span rdata)
{
	CLEANUP(buf_fini) struct buf wire;
	ldns_buffer *scratch = ldns_buffer_new(rdata.len + 1); /* it grows */
	ldns_rr *rr = ldns_rr_new();
	size_t at = 0;

	buf_init(&wire, SIZE_MAX);
	buf_add_u16(&wire, rdata.len);
	buf_add(&wire, rdata);
	if (rr) /* ldns does not know ALIAS */
		ldns_rr_set_type(rr, type == ZONE_ALIAS_TYPE ? DNS_TYPE_CNAME : type);
	bool is_printed = scratch && rr && !wire.failed &&
			  ldns_wire2rdf(rr, wire.at, wire.len, &at) == LDNS_STATUS_OK &&
			  rdata_print_fields(text, rr, scratch);
	ldns_rr_free(rr);
	ldns_buffer_free(scratch);
	return is_printed;
}

void rdata_print(struct buf *text, struct zone_rdata *reader, uint16_t type, struct span rdata)
{
	CLEANUP(buf_fini) struct buf fields;
	char type_text[ZONE_TYPE_TEXT];
	int r = ZONE_RDATA_INVALID;

	buf_init(&fields, SIZE_MAX);
	if (print_rdata_by_type(&fields, type, rdata))
		r = zone_rdata_read(reader, span_str(zone_type_text(type, type_text)),
				    buf_span(&fields), span_of("", 1));
	if ((r == ZONE_RDATA_READ || r == ZONE_RDATA_WARNING) &&
	    span_eq(zone_rdata_bytes(reader), rdata))
		buf_add(text, span_trim(buf_span(&fields)));
	else
		rdata_print_generic(text, rdata);
}
