/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_parse: each record is one line in a canonical form, so that a record that IXFR removes can be
 * found in the file.
 */
#include "gtm/xfr/xfr_parse.h"

#include <ldns/ldns.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/rdata_print.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/zone.h"

enum { SOA_FIELDS = 7, SOA_SERIAL = 2 };

int xfr_parse_init(struct xfr_parser *parser, size_t max_bytes)
{
	*parser = (struct xfr_parser){ .scratch = ldns_buffer_new(LDNS_MAX_PACKETLEN) };
	buf_init(&parser->text, max_bytes);
	return parser->scratch ? err_pass(zone_rdata_new(&parser->reader)) : err_new(-ENOMEM);
}

void xfr_parse_fini(struct xfr_parser *parser)
{
	ldns_buffer_free(parser->scratch);
	zone_rdata_free(parser->reader);
	buf_fini(&parser->text);
}

void xfr_parse_begin(struct xfr_parser *parser, const uint32_t *local_serial)
{
	buf_reset(&parser->text);
	parser->part = XFR_PARSE_NOTHING;
	parser->is_diff = false;
	parser->is_ixfr = local_serial;
	parser->local_serial = local_serial ? *local_serial : 0;
}

static bool rdata_round_trips(struct zone_rdata *reader, const ldns_rr *rr, struct span fields,
			      struct span data)
{
	char text[ZONE_TYPE_TEXT];
	struct span type = span_str(zone_type_text((uint16_t)ldns_rr_get_type(rr), text));

	return zone_rdata_reads_as(reader, type, fields, data);
}

/* ldns cannot parse all the text that it writes, and parses some as different data. Such RDATA is
 * written in the generic form (RFC 3597 5). */
static bool print_rdata(struct xfr_parser *parser, const ldns_rr *rr)
{
	struct buf *text = &parser->text;
	ldns_buffer *scratch = parser->scratch;
	size_t start = text->len;
	bool has_fields = rdata_print_fields(text, rr, scratch);

	ldns_buffer_clear(scratch);
	if (ldns_rr_rdata2buffer_wire(scratch, rr) != LDNS_STATUS_OK)
		return false;
	struct span data = span_of(ldns_buffer_begin(scratch), ldns_buffer_position(scratch));
	if (!has_fields ||
	    !rdata_round_trips(parser->reader, rr, span_from(buf_span(text), start), data)) {
		text->len = start;
		buf_add_byte(text, ' ');
		rdata_print_generic(text, data);
	}
	buf_add_byte(text, '\n');
	return !text->failed;
}

/* `mark` is the line's prefix. Returns NULL, or an error. */
static const char *print_rr(struct xfr_parser *parser, const char *mark, const ldns_rr *rr)
{
	ldns_buffer *scratch = parser->scratch;

	ldns_buffer_clear(scratch);
	if (ldns_rr_get_class(rr) != LDNS_RR_CLASS_IN ||
	    ldns_rr_type2buffer_str(scratch, ldns_rr_get_type(rr)) != LDNS_STATUS_OK)
		return "the primary sent a record with an invalid class or type";
	buf_add_str(&parser->text, mark);
	const ldns_rdf *owner = ldns_rr_owner(rr);
	rdata_print_name(&parser->text, span_of(ldns_rdf_data(owner), ldns_rdf_size(owner)), true);
	buf_printf(&parser->text, " %u %.*s", ldns_rr_ttl(rr),
		   SPAN_FMT(span_of(ldns_buffer_begin(scratch), ldns_buffer_position(scratch))));
	return print_rdata(parser, rr)
		       ? NULL
		       : "the zone is too large, or has a record that cannot be parsed";
}

/* ldns accepts an SOA without RDATA. */
static bool read_serial(const ldns_rr *rr, uint32_t *ret_serial)
{
	if (ldns_rr_get_type(rr) != LDNS_RR_TYPE_SOA || ldns_rr_rd_count(rr) != SOA_FIELDS)
		return false;
	*ret_serial = ldns_rdf2native_int32(ldns_rr_rdf(rr, SOA_SERIAL));
	return true;
}

/* The second record distinguishes IXFR from a full zone. */
static const char *parse_second_rr(struct xfr_parser *parser, const ldns_rr *rr, uint32_t serial,
				   bool is_soa)
{
	parser->is_diff = parser->is_ixfr && is_soa && serial == parser->local_serial &&
			  serial != parser->new_serial;
	if (!parser->is_diff && is_soa)
		return "the response is not a complete zone";
	parser->part = parser->is_diff ? XFR_PARSE_REMOVED : XFR_PARSE_ZONE;
	parser->at = serial;
	return print_rr(parser, "", rr);
}

/* The SOA in the middle of a diff has the serial that the additions lead to. */
static const char *parse_diff_middle(struct xfr_parser *parser, uint32_t serial)
{
	if (!zone_serial_is_newer(serial, parser->at))
		return "an IXFR step does not increase the serial";
	parser->at = serial;
	parser->part = XFR_PARSE_ADDED;
	return NULL;
}

/* The SOA after the additions ends the transfer, or begins the next diff. */
static const char *parse_diff_end(struct xfr_parser *parser, uint32_t serial)
{
	if (serial != parser->at)
		return "the IXFR steps are not consecutive";
	parser->part = serial == parser->new_serial ? XFR_PARSE_END : XFR_PARSE_REMOVED;
	return NULL;
}

static const char *parse_xfr_rr(struct xfr_parser *parser, const ldns_rr *rr)
{
	uint32_t serial = 0;
	bool is_soa = read_serial(rr, &serial);

	switch (parser->part) {
	case XFR_PARSE_NOTHING:
		if (!is_soa)
			return "the response is not a complete zone";
		parser->new_serial = serial;
		parser->part = XFR_PARSE_SOA;
		return print_rr(parser, "", rr);
	case XFR_PARSE_SOA:
		return parse_second_rr(parser, rr, serial, is_soa);
	case XFR_PARSE_ZONE:
		if (!is_soa)
			return print_rr(parser, "", rr);
		parser->part = XFR_PARSE_END;
		return serial == parser->new_serial
			       ? NULL
			       : "the first and last SOA of the transfer have different serials";
	case XFR_PARSE_REMOVED:
		return is_soa ? parse_diff_middle(parser, serial) : print_rr(parser, "-", rr);
	case XFR_PARSE_ADDED:
		return is_soa ? parse_diff_end(parser, serial) : print_rr(parser, "+", rr);
	case XFR_PARSE_END:
		return "the transfer has records after the final SOA";
	}
	UNREACHABLE();
}

const char *xfr_parse_message(struct xfr_parser *parser, struct span message)
{
	const char *why = NULL;
	ldns_pkt *packet;

	if (ldns_wire2pkt(&packet, message.at, message.len) != LDNS_STATUS_OK)
		return "the primary sent a malformed DNS message";
	const ldns_rr_list *records = ldns_pkt_answer(packet);
	for (size_t i = 0; !why && i < ldns_rr_list_rr_count(records); i++)
		why = parse_xfr_rr(parser, ldns_rr_list_rr(records, i));
	ldns_pkt_free(packet);
	return why;
}

bool xfr_parse_serial(struct span message, uint32_t *ret_serial)
{
	ldns_pkt *packet;

	if (ldns_wire2pkt(&packet, message.at, message.len) != LDNS_STATUS_OK)
		return false;
	const ldns_rr_list *records = ldns_pkt_answer(packet);
	bool has_soa = ldns_rr_list_rr_count(records) > 0 &&
		       read_serial(ldns_rr_list_rr(records, 0), ret_serial);
	ldns_pkt_free(packet);
	return has_soa;
}
