/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_rdata: parses the fields of a record's type (zone_types.c) one by one (zone_fields.c).
 * Invalid text gets a second chance in zone_lenient.c.
 */
#include "gtm/zone/zone_rdata.h"

#include <ldns/ldns.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/zone.h"
#include "gtm/zone/zone_fields.h"
#include "gtm/zone/zone_lenient.h"
#include "gtm/zone/zone_lexer.h"

struct zone_rdata {
	struct field_parser parser;
	uint16_t type;
};

int zone_rdata_new(struct zone_rdata **ret_reader)
{
	struct zone_rdata *reader = calloc(1, sizeof(*reader));

	if (!reader)
		return err_new(-ENOMEM);
	buf_init(&reader->parser.scratch, SIZE_MAX);
	buf_init(&reader->parser.out, UINT16_MAX);
	*ret_reader = reader;
	return 0;
}

void zone_rdata_free(struct zone_rdata *reader)
{
	if (!reader)
		return;
	buf_fini(&reader->parser.scratch);
	buf_fini(&reader->parser.out);
	free(reader);
}

uint16_t zone_rdata_type(const struct zone_rdata *reader)
{
	return reader->type;
}

struct span zone_rdata_bytes(const struct zone_rdata *reader)
{
	return buf_span(&reader->parser.out);
}

const char *zone_rdata_why(const struct zone_rdata *reader)
{
	return reader->parser.message;
}

/* RFC 6895 3.1 */
static bool is_data_type(uint16_t type)
{
	return type != 0 && type != DNS_TYPE_OPT && (type < 128 || type > 255);
}

/* RFC 3597 5, after the \#. */
static bool read_generic(struct field_parser *parser, uint16_t type)
{
	static const struct zone_field data = { FIELD_HEX, .is_optional = true, .name = "data" };
	uint64_t len;

	if (!field_number(parser, "length after \\#", UINT16_MAX, &len) ||
	    !field_read(parser, &data))
		return false;
	if (parser->out.len != len)
		return field_fail(parser, "the length after \\# is %lu, but the data has %zu bytes",
				  len, parser->out.len);
	return zone_type_accepts(type, buf_span(&parser->out)) ||
	       field_fail(parser, "the %lu bytes after \\# do not match the fields of this type",
			  len);
}

static bool read_fields(struct field_parser *parser, uint16_t type)
{
	struct span rest = parser->rest, word;
	char shown[ZONE_TEXT_SHOWN];

	if (zone_text_word(&rest, &word) && span_eq(word, SPAN_LIT("\\#"))) {
		parser->rest = rest;
		return read_generic(parser, type);
	}
	for (const struct zone_field *field = zone_type_fields(type); field->kind; field++) {
		if (!field_read(parser, field))
			return false;
	}
	return !zone_text_token(&parser->rest, &word) ||
	       field_fail(parser,
			  "unexpected %s after the %s; remove it, quote a value that has spaces, "
			  "or start a comment with \";\"",
			  zone_text_show(word, shown), parser->field);
}

static const char *unknown_type_problem(struct span type)
{
	/* Exports from Route 53 write "AWS ALIAS". */
	if (span_ieq(type, SPAN_LIT("ALIAS")) || span_ieq(type, SPAN_LIT("ANAME")) ||
	    span_ieq(type, SPAN_LIT("AWS")))
		return "alias records are a feature of DNS providers, not a record type; use a "
		       "CNAME "
		       "below the apex, A and AAAA records, or a steered name";
	return "no such type; check the spelling, or use the generic form: TYPE65280 \\# 2 abcd";
}

static bool read_strictly(struct zone_rdata *reader, struct span type, struct span text,
			  struct span origin)
{
	struct field_parser *parser = &reader->parser;

	parser->rest = text;
	parser->origin = origin;
	parser->message[0] = '\0';
	buf_empty(&parser->out);
	buf_empty(&parser->scratch);
	if (!zone_type_parse(type, &reader->type))
		return field_fail(parser, "%s", unknown_type_problem(type));
	if (!is_data_type(reader->type))
		return field_fail(
			parser,
			"this type is reserved or used only in messages; remove the record");
	bool is_valid = read_fields(parser, reader->type);
	if (parser->out.failed)
		return field_fail(parser, "the data is longer than 65535 bytes; shorten it");
	return is_valid;
}

int zone_rdata_read(struct zone_rdata *reader, struct span type, struct span text,
		    struct span origin)
{
	struct field_parser *parser = &reader->parser;
	bool is_valid = read_strictly(reader, type, text, origin);

	if (parser->scratch.failed)
		return err_new(-ENOMEM);
	if (is_valid)
		return parser->message[0] ? ZONE_RDATA_WARNING : ZONE_RDATA_READ;
	buf_empty(&parser->out);
	int r = zone_lenient_read(type, text, origin, &parser->out, &reader->type);
	if (r < 0)
		return err_pass(r);
	if (r == 0 || !is_data_type(reader->type))
		return ZONE_RDATA_WRONG;
	size_t len = strlen(parser->message);
	snprintf(parser->message + len, sizeof(parser->message) - len,
		 "; the record is loaded, but check its data with dig");
	return ZONE_RDATA_WARNING;
}

bool zone_rdata_reads_as(struct zone_rdata *reader, struct span type, struct span text,
			 struct span rdata)
{
	const struct span root = SPAN_LIT("\0");
	struct buf *out = &reader->parser.out;

	if (!read_strictly(reader, type, text, root) || !span_eq(buf_span(out), rdata))
		return false;
	if (reader->type == DNS_TYPE_A ||
	    reader->type == DNS_TYPE_AAAA) /* common, and ldns is slow */
		return true;
	buf_empty(out);
	return zone_lenient_read(type, text, root, out, &reader->type) > 0 &&
	       span_eq(buf_span(out), rdata);
}

const char *zone_type_text(uint16_t type, char text[ZONE_TYPE_TEXT])
{
	const ldns_rr_descriptor *known = ldns_rr_descript(type);

	switch (type) { /* ldns has no descriptors for query-only types */
	case DNS_TYPE_IXFR:
		return "IXFR";
	case DNS_TYPE_AXFR:
		return "AXFR";
	case DNS_TYPE_ANY:
		return "ANY";
	default:
		if (known->_name)
			return known->_name;
		snprintf(text, ZONE_TYPE_TEXT, "TYPE%u", type);
		return text;
	}
}
