/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_rdata: see the header. ldns is given a whole record whose owner is the root; its fields are
 * wire form already and are strung together.
 */
#include "gtm/zone/zone_rdata.h"

#include <ctype.h>

#include <ldns/ldns.h>

#include "core/error.h"
#include "core/net/addr.h"
#include "core/obj.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"
#include "gtm/zone/zone_text.h"

enum { MAX_TEXT = (1 << 20) + 256, TYPE_A = 1, TYPE_AAAA = 28, TYPE_OPT = 41 };

struct zone_rdata {
	ldns_rdf *origin; /* owned; of `origin_name` */
	uint8_t origin_name[WIRE_MAX_NAME];
	size_t origin_len;
	struct buf text, bytes;
	uint16_t type;
	const char *why;
};

int zone_rdata_new(struct zone_rdata **ret_reader)
{
	struct zone_rdata *reader = calloc(1, sizeof(*reader));

	if (!reader)
		return err_new(-ENOMEM);
	buf_init(&reader->text, MAX_TEXT);
	buf_init(&reader->bytes, UINT16_MAX);
	*ret_reader = reader;
	return 0;
}

void zone_rdata_free(struct zone_rdata *reader)
{
	if (!reader)
		return;
	ldns_rdf_deep_free(reader->origin);
	buf_fini(&reader->text);
	buf_fini(&reader->bytes);
	free(reader);
}

uint16_t zone_rdata_type(const struct zone_rdata *reader)
{
	return reader->type;
}

struct span zone_rdata_bytes(const struct zone_rdata *reader)
{
	return buf_span(&reader->bytes);
}

const char *zone_rdata_why(const struct zone_rdata *reader)
{
	return reader->why;
}

static int wrong(struct zone_rdata *reader, const char *why)
{
	reader->why = why;
	return ZONE_RDATA_WRONG;
}

static bool read_address(struct zone_rdata *reader, struct span text, size_t len)
{
	struct addr addr;

	if (!addr_parse_ip(span_trim(text), &addr) || addr_ip(&addr).len != len)
		return false;
	buf_add(&reader->bytes, addr_ip(&addr));
	reader->type = len == 4 ? TYPE_A : TYPE_AAAA;
	return true;
}

static int set_origin(struct zone_rdata *reader, struct span origin)
{
	if (reader->origin && span_eq(origin, span_of(reader->origin_name, reader->origin_len)))
		return 0;
	ldns_rdf_deep_free(reader->origin);
	reader->origin = ldns_rdf_new_frm_data(LDNS_RDF_TYPE_DNAME, origin.len, origin.at);
	memcpy(reader->origin_name, origin.at, origin.len);
	reader->origin_len = origin.len;
	return reader->origin ? 0 : err_new(-ENOMEM);
}

/* Types that are no data (RFC 6895 3.1), and what no record of that type can be. */
static int check(struct zone_rdata *reader)
{
	unsigned type = reader->type;

	if (type == 0 || type == TYPE_OPT || (type >= 128 && type <= 255))
		return wrong(reader, "no zone has records of this type");
	if ((type == TYPE_A && reader->bytes.len != 4) ||
	    (type == TYPE_AAAA && reader->bytes.len != 16))
		return wrong(reader, "the address has not the length of its type");
	return ZONE_RDATA_READ;
}

static int take(struct zone_rdata *reader, const ldns_rr *rr)
{
	reader->type = (uint16_t)ldns_rr_get_type(rr);
	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);
		buf_add(&reader->bytes, span_of(ldns_rdf_data(rdf), ldns_rdf_size(rdf)));
	}
	if (reader->bytes.failed)
		return wrong(reader, "the record's data is over 65535 bytes");
	return check(reader);
}

static bool is_number_field(const ldns_rdf *rdf)
{
	static const ldns_rdf_type types[] = {
		LDNS_RDF_TYPE_INT8,
		LDNS_RDF_TYPE_INT16,
		LDNS_RDF_TYPE_INT32,
		LDNS_RDF_TYPE_ALG,
		LDNS_RDF_TYPE_CERTIFICATE_USAGE,
		LDNS_RDF_TYPE_SELECTOR,
		LDNS_RDF_TYPE_MATCHING_TYPE,
	};

	for (size_t i = 0; i < ARRAY_LEN(types); i++) {
		if (ldns_rdf_get_type(rdf) == types[i])
			return true;
	}
	return false;
}

static bool fits(struct span number, size_t n_bytes)
{
	uint64_t value;

	if (number.len > 2 && number.at[0] == '"')
		number = span_of(number.at + 1, number.len - 2);
	return span_to_u64(number, (UINT64_C(1) << 8 * n_bytes) - 1, &value);
}

/* False: the word is `prefix` and no number of two bytes. */
static bool fits_behind(struct span prefix, struct span word)
{
	return !span_ieq(span_first(word, prefix.len), prefix) ||
	       fits(span_from(word, prefix.len), 2);
}

/* ldns cuts a number to its field and fills half a byte up, and says nothing. A word is a field;
 * the last has all that are left. NULL: nothing was changed so. */
static const char *find_changed(const ldns_rr *rr, struct span text)
{
	size_t n_fields = ldns_rr_rd_count(rr), n_digits = 0;
	struct span word;

	for (size_t i = 0; n_fields && zone_text_word(&text, &word); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, MIN(i, n_fields - 1));
		ldns_rdf_type type = ldns_rdf_get_type(rdf);
		if (span_eq(word, SPAN_LIT("\\#")))
			return NULL;
		if (is_number_field(rdf) && !isalpha(word.at[0]) && !fits(word, ldns_rdf_size(rdf)))
			return "a number does not fit its field";
		if (type == LDNS_RDF_TYPE_SVCPARAMS && !fits_behind(SPAN_LIT("port="), word))
			return "expected a port up to 65535";
		if (type == LDNS_RDF_TYPE_HEX)
			n_digits += word.len;
	}
	/* One alone is how RFC 8078 4 wrote the CDS that takes all away. */
	return n_digits > 1 && n_digits % 2 ? "expected an even number of hexadecimal digits"
					    : NULL;
}

/* RFC 4398 2.1: 0 is none. */
static bool begins_with_cert_type(struct span text)
{
	struct span word;
	uint64_t number;

	return zone_text_word(&text, &word) &&
	       (isalpha(word.at[0]) || (span_to_u64(word, UINT16_MAX, &number) && number > 0));
}

/* RFC 4025 3.1. To ldns a blank ends a word here, also in quotes. */
static bool ends_with_ipsec_key(const char *text)
{
	ldns_rdf *key = NULL;
	int at = 0;

	sscanf(text, "%*s %*s %*s %*s %n", &at);
	bool is_key = at && !strpbrk(text + at, " \t") &&
		      ldns_str2rdf_b64(&key, text + at) == LDNS_STATUS_OK;
	ldns_rdf_deep_free(key);
	return is_key;
}

/* What ldns 1.8 refuses without freeing what it has read of it; a primary could send that all day.
 * `line` has the type and then the fields, one blank before each. NULL: it is nothing such. */
static const char *find_leaky(const char *line)
{
	char name[ZONE_TYPE_TEXT];
	const char *fields = line + strcspn(line, " ");

	snprintf(name, sizeof(name), "%.*s", (int)(fields - line), line);
	ldns_rr_type type = ldns_get_rr_type_by_name(name);
	if (strncmp(fields, " \\# ", 4) == 0)
		return NULL;
	if (type == LDNS_RR_TYPE_CERT && !begins_with_cert_type(span_str(fields)))
		return "expected a certificate's type: its name, or 1 to 65535";
	if (type == LDNS_RR_TYPE_IPSECKEY && !ends_with_ipsec_key(fields))
		return "expected three numbers, a gateway, and a key in one word of base64";
	return NULL;
}

static int read_any(struct zone_rdata *reader, struct span type, struct span text)
{
	static const char head[] = ". 0 IN ";
	ldns_rr *rr = NULL;

	if (!fits_behind(SPAN_LIT("TYPE"), type))
		return wrong(reader, "expected a type up to TYPE65535");
	buf_empty(&reader->text);
	buf_add_str(&reader->text, head);
	buf_add(&reader->text, type);
	/* ldns takes a blank behind a last quoted field for more text. */
	for (struct span rest = text, word; zone_text_word(&rest, &word);) {
		buf_add_byte(&reader->text, ' ');
		buf_add(&reader->text, word);
	}
	const char *line = buf_text(&reader->text);
	if (!line)
		return err_new(-ENOMEM);
	if (strlen(line) != reader->text.len)
		return wrong(reader, "there is a NUL byte");
	const char *why = find_leaky(line + strlen(head));
	if (why)
		return wrong(reader, why);
	ldns_status status = ldns_rr_new_frm_str(&rr, line, 0, reader->origin, NULL);
	if (status == LDNS_STATUS_MEM_ERR)
		return err_new(-ENOMEM);
	if (status != LDNS_STATUS_OK)
		return wrong(reader, ldns_get_errorstr_by_id(status));
	why = find_changed(rr, text);
	int r = why ? wrong(reader, why) : take(reader, rr);
	ldns_rr_free(rr);
	return r;
}

int zone_rdata_read(struct zone_rdata *reader, struct span type, struct span text,
		    struct span origin)
{
	buf_empty(&reader->bytes);
	if (span_ieq(type, SPAN_LIT("A")) && read_address(reader, text, 4))
		return ZONE_RDATA_READ;
	if (span_ieq(type, SPAN_LIT("AAAA")) && read_address(reader, text, 16))
		return ZONE_RDATA_READ;
	int r = set_origin(reader, origin);
	return r < 0 ? err_pass(r) : read_any(reader, type, text);
}

const char *zone_type_text(uint16_t type, char text[ZONE_TYPE_TEXT])
{
	const ldns_rr_descriptor *known = ldns_rr_descript(type);

	switch (type) { /* no record has these, so ldns describes none */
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
