/* SPDX-License-Identifier: Apache-2.0
 *
 * ldns_compat: retries RDATA that rdata_parse.c rejects with ldns, which is more lenient. Release
 * 0.1.0 read all records with ldns, and a zone file that it loaded must still load. ldns parses a
 * whole record, owned by the root.
 */
#include <ctype.h>
#include <stdbool.h> /* before ldns, which otherwise defines bool as a char */

#include <ldns/ldns.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/zone/rdata_priv.h"
#include "gtm/zone/zone.h"
#include "gtm/zone/zone_lexer.h"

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

static bool is_in_range(struct span number, size_t n_bytes)
{
	uint64_t value;

	if (number.len > 2 && number.at[0] == '"')
		number = span_of(number.at + 1, number.len - 2);
	return span_to_u64(number, (UINT64_C(1) << 8 * n_bytes) - 1, &value);
}

/* False if the word is `prefix` followed by anything but a 16-bit number. */
static bool is_suffix_in_range(struct span prefix, struct span word)
{
	return !span_ieq(span_first(word, prefix.len), prefix) ||
	       is_in_range(span_from(word, prefix.len), 2);
}

/* ldns silently truncates numbers and pads odd hex digits. Each word is one field, and the last
 * field takes all remaining words. */
static bool ldns_altered_data(const ldns_rr *rr, struct span text)
{
	size_t n_fields = ldns_rr_rd_count(rr), n_digits = 0;
	struct span word;

	for (size_t i = 0; n_fields && zone_text_word(&text, &word); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, MIN(i, n_fields - 1));
		ldns_rdf_type type = ldns_rdf_get_type(rdf);
		if (span_eq(word, SPAN_LIT("\\#")))
			return false;
		if (is_number_field(rdf) && !isalpha(word.at[0]) &&
		    !is_in_range(word, ldns_rdf_size(rdf)))
			return true;
		if (type == LDNS_RDF_TYPE_SVCPARAMS && !is_suffix_in_range(SPAN_LIT("port="), word))
			return true;
		if (type == LDNS_RDF_TYPE_HEX)
			n_digits += word.len;
	}
	/* A single digit is how RFC 8078 4 wrote the CDS that deletes the DS. */
	return n_digits > 1 && n_digits % 2;
}

/* RFC 4398 2.1: type 0 is reserved. */
static bool begins_with_cert_type(struct span text)
{
	struct span word;
	uint64_t number;

	return zone_text_word(&text, &word) &&
	       (isalpha(word.at[0]) || (span_to_u64(word, UINT16_MAX, &number) && number > 0));
}

/* RFC 4025 3.1. Here, ldns ends a word at a blank, even in quotes. */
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

/* ldns 1.8 leaks memory when it rejects these records. `line` has the type and then the fields,
 * with one blank before each. */
static bool ldns_would_leak(const char *line)
{
	char name[16];
	const char *fields = line + strcspn(line, " ");

	snprintf(name, sizeof(name), "%.*s", (int)(fields - line), line);
	ldns_rr_type type = ldns_get_rr_type_by_name(name);
	if (strncmp(fields, " \\# ", 4) == 0)
		return false;
	return (type == LDNS_RR_TYPE_CERT && !begins_with_cert_type(span_str(fields))) ||
	       (type == LDNS_RR_TYPE_IPSECKEY && !ends_with_ipsec_key(fields));
}

static bool append_ldns_rdata(const ldns_rr *rr, struct buf *out, uint16_t *ret_type)
{
	uint16_t type = (uint16_t)ldns_rr_get_type(rr);

	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);
		buf_add(out, span_of(ldns_rdf_data(rdf), ldns_rdf_size(rdf)));
	}
	if (out->failed || (type == DNS_TYPE_A && out->len != 4) ||
	    (type == DNS_TYPE_AAAA && out->len != 16))
		return false;
	*ret_type = type;
	return true;
}

int read_rdata_lenient(struct span type, struct span text, struct span origin, struct buf *out,
		       uint16_t *ret_type)
{
	static const char head[] = ". 0 IN ";
	CLEANUP(buf_fini) struct buf record;
	ldns_rr *rr = NULL;

	buf_init(&record, SIZE_MAX);
	buf_add_str(&record, head);
	buf_add(&record, type);
	/* ldns treats a blank after a final quoted field as more text. */
	for (struct span rest = text, word; zone_text_word(&rest, &word);) {
		buf_add_byte(&record, ' ');
		buf_add(&record, word);
	}
	const char *line = buf_text(&record);
	if (!line)
		return err_new(-ENOMEM);
	if (!is_suffix_in_range(SPAN_LIT("TYPE"), type) || strlen(line) != record.len ||
	    ldns_would_leak(line + strlen(head)))
		return 0;
	ldns_rdf *name = ldns_rdf_new_frm_data(LDNS_RDF_TYPE_DNAME, origin.len, origin.at);
	ldns_status status =
		name ? ldns_rr_new_frm_str(&rr, line, 0, name, NULL) : LDNS_STATUS_MEM_ERR;
	ldns_rdf_deep_free(name);
	if (status != LDNS_STATUS_OK)
		return status == LDNS_STATUS_MEM_ERR ? err_new(-ENOMEM) : 0;
	bool is_read = !ldns_altered_data(rr, text) && append_ldns_rdata(rr, out, ret_type);
	ldns_rr_free(rr);
	return is_read;
}
