/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_parse: each record is one line in a canonical form, so that a record that IXFR removes can be
 * found in the file.
 */
#include "gtm/xfr/xfr_parse.h"

#include <ctype.h>

#include <ldns/ldns.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/zone.h"
#include "gtm/zone/zone_rdata.h"

enum { SOA_FIELDS = 7, SOA_SERIAL = 2 };

int incoming_init(struct incoming *incoming, size_t max_bytes)
{
	*incoming = (struct incoming){ .word = ldns_buffer_new(LDNS_MAX_PACKETLEN) };
	buf_init(&incoming->text, max_bytes);
	return incoming->word ? err_pass(zone_rdata_new(&incoming->reader)) : err_new(-ENOMEM);
}

void incoming_fini(struct incoming *incoming)
{
	ldns_buffer_free(incoming->word);
	zone_rdata_free(incoming->reader);
	buf_fini(&incoming->text);
}

void incoming_begin(struct incoming *incoming, const uint32_t *ours)
{
	buf_empty(&incoming->text);
	incoming->part = INCOMING_NOTHING;
	incoming->is_difference = false;
	incoming->has_ours = ours;
	incoming->ours = ours ? *ours : 0;
}

/* Escapes special characters as \DDD: ldns leaves quotes in names unescaped, and a dollar sign at
 * the start of a line is a directive. */
static void add_name(struct buf *text, const ldns_rdf *name, bool lower)
{
	const uint8_t *label = ldns_rdf_data(name);

	if (*label == 0)
		buf_add_byte(text, '.');
	for (; *label; label += *label + 1) {
		for (unsigned i = 1; i <= *label; i++) {
			if (isalnum(label[i]) || (label[i] && strchr("-_*", label[i])))
				buf_add_byte(text, (uint8_t)(lower ? tolower(label[i]) : label[i]));
			else
				buf_printf(text, "\\%03u", label[i]);
		}
		buf_add_byte(text, '.');
	}
}

static bool add_fields(struct incoming *incoming, const ldns_rr *rr)
{
	struct buf *text = &incoming->text;
	ldns_buffer *word = incoming->word;

	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);
		buf_add_byte(text, ' ');
		if (ldns_rdf_get_type(rdf) == LDNS_RDF_TYPE_DNAME) {
			add_name(text, rdf, false);
			continue;
		}
		ldns_buffer_clear(word);
		if (ldns_rdf2buffer_str(word, rdf) != LDNS_STATUS_OK)
			return false;
		buf_add(text, span_of(ldns_buffer_begin(word), ldns_buffer_position(word)));
	}
	return !text->failed;
}

static bool reads_as(struct zone_rdata *reader, const ldns_rr *rr, struct span fields,
		     struct span data)
{
	char room[ZONE_TYPE_TEXT];
	struct span type = span_str(zone_type_text((uint16_t)ldns_rr_get_type(rr), room));

	return zone_rdata_reads_as(reader, type, fields, data);
}

/* ldns cannot parse all the text that it writes, and parses some as different data. Such RDATA is
 * written in the generic form (RFC 3597 5). */
static bool add_data(struct incoming *incoming, const ldns_rr *rr)
{
	struct buf *text = &incoming->text;
	ldns_buffer *word = incoming->word;
	size_t start = text->len;
	bool has_fields = ldns_rr_rd_count(rr) > 0 && add_fields(incoming, rr);

	ldns_buffer_clear(word);
	if (ldns_rr_rdata2buffer_wire(word, rr) != LDNS_STATUS_OK)
		return false;
	struct span data = span_of(ldns_buffer_begin(word), ldns_buffer_position(word));
	if (!has_fields ||
	    !reads_as(incoming->reader, rr, span_from(buf_span(text), start), data)) {
		text->len = start;
		buf_printf(text, " \\# %zu", data.len);
		for (size_t i = 0; i < data.len; i++)
			buf_printf(text, "%s%02x", i ? "" : " ", data.at[i]);
	}
	buf_add_byte(text, '\n');
	return !text->failed;
}

/* `mark` is the line's prefix. Returns NULL, or an error. */
static const char *add_line(struct incoming *incoming, const char *mark, const ldns_rr *rr)
{
	ldns_buffer *word = incoming->word;

	ldns_buffer_clear(word);
	if (ldns_rr_get_class(rr) != LDNS_RR_CLASS_IN ||
	    ldns_rr_type2buffer_str(word, ldns_rr_get_type(rr)) != LDNS_STATUS_OK)
		return "the primary sent a record with an invalid class or type";
	buf_add_str(&incoming->text, mark);
	add_name(&incoming->text, ldns_rr_owner(rr), true);
	buf_printf(&incoming->text, " %u %.*s", ldns_rr_ttl(rr),
		   SPAN_FMT(span_of(ldns_buffer_begin(word), ldns_buffer_position(word))));
	return add_data(incoming, rr)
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
static const char *take_second(struct incoming *incoming, const ldns_rr *rr, uint32_t serial,
			       bool is_soa)
{
	incoming->is_difference = incoming->has_ours && is_soa && serial == incoming->ours &&
				  serial != incoming->theirs;
	if (!incoming->is_difference && is_soa)
		return "the response is not a complete zone";
	incoming->part = incoming->is_difference ? INCOMING_REMOVED : INCOMING_ZONE;
	incoming->at = serial;
	return add_line(incoming, "", rr);
}

/* The SOA in the middle of a diff has the serial that the additions lead to. */
static const char *take_version(struct incoming *incoming, uint32_t serial)
{
	if (!zone_serial_is_newer(serial, incoming->at))
		return "an IXFR step does not increase the serial";
	incoming->at = serial;
	incoming->part = INCOMING_ADDED;
	return NULL;
}

/* The SOA after the additions ends the transfer, or begins the next diff. */
static const char *take_next(struct incoming *incoming, uint32_t serial)
{
	if (serial != incoming->at)
		return "the IXFR steps are not consecutive";
	incoming->part = serial == incoming->theirs ? INCOMING_END : INCOMING_REMOVED;
	return NULL;
}

static const char *take_record(struct incoming *incoming, const ldns_rr *rr)
{
	uint32_t serial = 0;
	bool is_soa = read_serial(rr, &serial);

	switch (incoming->part) {
	case INCOMING_NOTHING:
		if (!is_soa)
			return "the response is not a complete zone";
		incoming->theirs = serial;
		incoming->part = INCOMING_SOA;
		return add_line(incoming, "", rr);
	case INCOMING_SOA:
		return take_second(incoming, rr, serial, is_soa);
	case INCOMING_ZONE:
		if (!is_soa)
			return add_line(incoming, "", rr);
		incoming->part = INCOMING_END;
		return serial == incoming->theirs
			       ? NULL
			       : "the first and last SOA of the transfer have different serials";
	case INCOMING_REMOVED:
		return is_soa ? take_version(incoming, serial) : add_line(incoming, "-", rr);
	case INCOMING_ADDED:
		return is_soa ? take_next(incoming, serial) : add_line(incoming, "+", rr);
	case INCOMING_END:
		return "the transfer has records after the final SOA";
	}
	UNREACHABLE();
}

const char *incoming_take(struct incoming *incoming, struct span message)
{
	const char *why = NULL;
	ldns_pkt *packet;

	if (ldns_wire2pkt(&packet, message.at, message.len) != LDNS_STATUS_OK)
		return "the primary sent a malformed DNS message";
	const ldns_rr_list *records = ldns_pkt_answer(packet);
	for (size_t i = 0; !why && i < ldns_rr_list_rr_count(records); i++)
		why = take_record(incoming, ldns_rr_list_rr(records, i));
	ldns_pkt_free(packet);
	return why;
}

bool incoming_read_serial(struct span message, uint32_t *ret_serial)
{
	ldns_pkt *packet;

	if (ldns_wire2pkt(&packet, message.at, message.len) != LDNS_STATUS_OK)
		return false;
	const ldns_rr_list *records = ldns_pkt_answer(packet);
	bool there = ldns_rr_list_rr_count(records) > 0 &&
		     read_serial(ldns_rr_list_rr(records, 0), ret_serial);
	ldns_pkt_free(packet);
	return there;
}
