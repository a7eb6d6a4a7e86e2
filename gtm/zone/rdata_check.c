/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_check: walks the fields of the type (record_types.c), and then applies the type's rows of
 * `rules`. tests/e2e/test_dns_bind_secondary.py compares the result with BIND.
 */
#include "gtm/zone/rdata_check.h"

#include <ctype.h>

#include <ldns/ldns.h>

#include "core/base/obj.h"
#include "gtm/zone/rdata_pattern.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

/* ---- fields: each function consumes one, and returns false if it is invalid ---- */

static struct span take_counted_bytes(struct cursor *c)
{
	return cursor_bytes(c, cursor_u8(c));
}

static bool take_plain_name(struct cursor *c)
{
	size_t len = wire_name_len(c->rest);

	cursor_skip(c, len);
	return len > 0;
}

/* RFC 8659 4.1 */
static bool take_caa_tag(struct cursor *c)
{
	struct span tag = take_counted_bytes(c);

	for (size_t i = 0; i < tag.len; i++) {
		if (!isalnum(tag.at[i]))
			return false;
	}
	return tag.len > 0;
}

/* RFC 4034 4.1.2 */
static bool take_type_bitmaps(struct cursor *c)
{
	for (int last = -1; c->rest.len && !c->failed;) {
		int window = cursor_u8(c);
		struct span bits = take_counted_bytes(c);
		if (window <= last || bits.len == 0 || bits.len > 32 || !bits.at[bits.len - 1])
			return false;
		last = window;
	}
	return true;
}

/* RFC 3123 4 */
static bool take_apl_item(struct cursor *c)
{
	uint16_t family = cursor_u16(c);
	size_t n_bits = cursor_u8(c), max_len = family == 1 ? 4 : 16;
	struct span address = cursor_bytes(c, cursor_u8(c) & 0x7f);

	return (family == 1 || family == 2) && n_bits <= 8 * max_len && address.len <= max_len &&
	       (address.len == 0 || address.at[address.len - 1]);
}

/* RFC 1876 2. Angles are in thousandths of a second of arc, from 2^31. */
static bool take_location(struct cursor *c)
{
	const int64_t degree = 3600000, zero = INT64_C(1) << 31;
	bool is_valid = cursor_u8(c) == 0;

	for (int i = 0; i < 3; i++) {
		uint8_t size = cursor_u8(c);
		is_valid &= size == 0 || (size >> 4 >= 1 && size >> 4 <= 9 && (size & 15) <= 9);
	}
	is_valid &= llabs(cursor_u32(c) - zero) <= 90 * degree;
	is_valid &= llabs(cursor_u32(c) - zero) <= 180 * degree;
	cursor_skip(c, 4);
	return is_valid;
}

/* RFC 4025 2.3, 8777 4.2.3 */
static bool take_gateway(struct cursor *c, unsigned form)
{
	enum { NONE, IPV4, IPV6, NAME };

	if (form == NAME)
		return take_plain_name(c);
	cursor_skip(c, form == IPV4 ? 4 : form == IPV6 ? 16 : 0);
	return form < NAME;
}

static bool take_ipsec_gateway(struct cursor *c)
{
	unsigned form = cursor_u8(c);

	cursor_skip(c, 1); /* the algorithm */
	return take_gateway(c, form);
}

/* RFC 8005 5 */
static bool take_host_identity(struct cursor *c)
{
	size_t tag_len = cursor_u8(c);

	cursor_skip(c, 1);
	size_t key_len = cursor_u16(c);
	cursor_skip(c, tag_len + key_len);
	return tag_len && key_len;
}

/* ---- SVCB parameters (RFC 9460 2.2, 7, 8) ---- */

enum {
	SVC_MANDATORY,
	SVC_ALPN,
	SVC_NO_DEFAULT_ALPN,
	SVC_PORT,
	SVC_IPV4,
	SVC_IPV6 = 6,
	SVC_DOHPATH
};

static bool is_alpn_list(struct span value)
{
	struct cursor c = cursor_over(value);

	do {
		if (take_counted_bytes(&c).len == 0)
			return false;
	} while (c.rest.len);
	return true;
}

bool rdata_check_svc_value(int key, struct span value)
{
	switch (key) {
	case SVC_MANDATORY:
		return value.len && value.len % 2 == 0;
	case SVC_ALPN:
		return is_alpn_list(value);
	case SVC_NO_DEFAULT_ALPN:
		return value.len == 0;
	case SVC_PORT:
		return value.len == 2;
	case SVC_IPV4:
		return value.len && value.len % 4 == 0;
	case SVC_IPV6:
		return value.len && value.len % 16 == 0;
	default:
		return true;
	}
}

static bool take_svc_params(struct cursor *c)
{
	struct span mandatory = SPAN_NONE; /* the keys that must still follow, in order */

	for (int last = -1; c->rest.len;) {
		int key = cursor_u16(c);
		struct span value = cursor_bytes(c, cursor_u16(c));
		if (c->failed || key <= last || !rdata_check_svc_value(key, value) ||
		    (key == SVC_NO_DEFAULT_ALPN && last != SVC_ALPN))
			return false;
		if (key == SVC_MANDATORY)
			mandatory = value;
		else if (mandatory.len && wire_get_u16(mandatory.at) == key)
			mandatory = span_from(mandatory, 2);
		last = key;
	}
	return mandatory.len == 0;
}

/* ---- records ---- */

static bool take_rdata_field(struct cursor *c, enum zone_field_kind kind)
{
	static const uint8_t fixed[FIELD_OPAQUE + 1] = {
		[FIELD_U8] = 1,           [FIELD_ALGORITHM] = 1, [FIELD_DIGEST_TYPE] = 1,
		[FIELD_DSYNC_SCHEME] = 1, [FIELD_U16] = 2,       [FIELD_TYPE] = 2,
		[FIELD_CERT_TYPE] = 2,    [FIELD_U32] = 4,       [FIELD_SECONDS] = 4,
		[FIELD_TIME] = 4,         [FIELD_IPV4] = 4,      [FIELD_IPV6] = 16,
		[FIELD_EUI48] = 6,        [FIELD_EUI64] = 8,     [FIELD_ILNP64] = 8,
	};

	switch ((int)kind) {
	case FIELD_NAME:
		return take_plain_name(c);
	case FIELD_TAG:
		return take_caa_tag(c);
	case FIELD_BITMAP:
		return take_type_bitmaps(c);
	case FIELD_APL:
		return take_apl_item(c);
	case FIELD_LOC:
		return take_location(c);
	case FIELD_IPSEC_GATEWAY:
		return take_ipsec_gateway(c);
	case FIELD_AMT_RELAY:
		return take_gateway(c, cursor_u8(c) & 0x7f);
	case FIELD_HIP:
		return take_host_identity(c);
	case FIELD_SVC_PARAMS:
		return take_svc_params(c);
	case FIELD_LONG_STRING:
	case FIELD_OPAQUE:
		cursor_skip(c, c->rest.len);
		return true;
	case FIELD_STRING:
	case FIELD_SALT:
	case FIELD_BASE32:
		take_counted_bytes(c);
		return true;
	default:
		return cursor_bytes(c, fixed[kind] ?: c->rest.len).len > 0;
	}
}

/* RFC 4034 5.1.4, 4509, 6605 for DS; RFC 4255, 6594 for SSHFP. */
static bool has_digest_length(uint16_t type, struct span rdata)
{
	static const uint8_t lengths[] = { [1] = 20, [2] = 32, [4] = 48 };
	size_t at = type == LDNS_RR_TYPE_SSHFP ? 2 : 4;

	if (type != LDNS_RR_TYPE_SSHFP && type != DNS_TYPE_DS && type != DNS_TYPE_CDS)
		return true;
	uint8_t digest = rdata.at[at - 1];
	return digest >= sizeof(lengths) || !lengths[digest] || lengths[digest] == rdata.len - at;
}

bool rdata_check_fields(uint16_t type, struct span rdata)
{
	struct cursor c = cursor_over(rdata);

	for (const struct zone_field *field = zone_type_fields(type); field->kind; field++) {
		if (field->is_optional && c.rest.len == 0)
			break;
		do {
			if (!take_rdata_field(&c, field->kind) || c.failed)
				return false;
		} while (field->repeats && c.rest.len);
	}
	return c.rest.len == 0 && has_digest_length(type, rdata);
}

/* ---- rules: each gets well-formed data, from one field to the end of the record ---- */

static bool is_field_present(struct span data)
{
	return data.len > 0;
}

static bool has_only_digits(struct span text)
{
	while (text.len && isdigit(text.at[0]))
		text = span_from(text, 1);
	return text.len == 0;
}

static bool is_trimmed_bitmap(struct span bits, size_t max_len)
{
	return bits.len == 0 || (bits.len <= max_len && bits.at[bits.len - 1]);
}

static bool is_wks_services(struct span data)
{
	return is_trimmed_bitmap(span_from(data, 1), 65536 / 8);
}

/* RFC 2535 5.2 */
static bool is_nxt_bitmap(struct span data)
{
	return is_trimmed_bitmap(data, 128 / 8) && !(data.len && data.at[0] & 0x80);
}

/* RFC 1183 3.1 */
static bool is_x25_address(struct span data)
{
	return data.at[0] >= 4 && has_only_digits(span_from(data, 1));
}

static bool is_atm_address(struct span data)
{
	enum { E164 = 1 };

	return data.len > 1 && (data.at[0] != E164 || has_only_digits(span_from(data, 1)));
}

static bool is_naptr_regexp(struct span data)
{
	return data.at[0] == 0 || rdata_pattern_is_substitution(span_of(data.at + 1, data.at[0]));
}

/* RFC 2874 3.1.1 */
static bool is_a6_address(struct span data)
{
	struct cursor c = cursor_over(data);
	unsigned n_bits = cursor_u8(&c);

	if (n_bits > 128)
		return false;
	struct span suffix = cursor_bytes(&c, 16 - n_bits / 8);
	if (c.failed || (suffix.len && suffix.at[0] >> (8 - n_bits % 8)))
		return false;
	return (n_bits == 0 || take_plain_name(&c)) && c.rest.len == 0;
}

/* X.690 8.19 */
static bool is_der_oid(struct span der)
{
	enum { TAG_OID = 6, MORE = 0x80 };

	if (der.len < 3 || der.at[0] != TAG_OID || der.at[1] >= MORE || der.at[1] != der.len - 2)
		return false;
	for (size_t i = 2; i < der.len; i++) {
		if (der.at[i] == MORE && der.at[i - 1] < MORE)
			return false;
	}
	return der.at[der.len - 1] < MORE;
}

/* RFC 4034 A.1.1: a key or signature of a private algorithm starts with the algorithm's ID. */
static bool has_algorithm_id(uint8_t algorithm, struct span data)
{
	struct cursor c = cursor_over(data);

	if (algorithm == LDNS_PRIVATEDNS)
		return take_plain_name(&c);
	return algorithm != LDNS_PRIVATEOID || is_der_oid(take_counted_bytes(&c));
}

static bool is_key_of_algorithm(struct span data)
{
	return data.len == 1 || has_algorithm_id(data.at[0], span_from(data, 1));
}

/* RFC 2535 3.1.2 */
static bool is_key_as_flagged(struct span data)
{
	enum { NO_KEY = 0xc0 };

	return ((data.at[0] & NO_KEY) == NO_KEY) == (data.len == 4);
}

static bool has_zero_flags(struct span data)
{
	return wire_get_u16(data.at) == 0;
}

/* RFC 4034 3.1 */
static bool is_signature_of_rrset(struct span data)
{
	uint16_t covered = wire_get_u16(data.at);
	struct cursor c = cursor_over(span_from(data, 18));
	unsigned n_signer_labels = 0;

	while (take_counted_bytes(&c).len)
		n_signer_labels++;
	return rdata_check_type(covered) && covered != DNS_TYPE_RRSIG &&
	       data.at[3] >= n_signer_labels && has_algorithm_id(data.at[2], c.rest);
}

/* RFC 5155 3.2. The hash must fit into a label in base32. */
static bool has_nsec3_hash_length(struct span data)
{
	size_t len = data.at[5 + data.at[4]];

	return data.at[0] == LDNS_SHA1 ? len == 20 : len >= 1 && len <= 39;
}

/* RFC 8976 2.2.4 */
static bool has_zonemd_length(struct span data)
{
	enum { HASH_SHA384 = 1, HASH_SHA512 };
	size_t len = data.len - 1;

	return data.at[0] == HASH_SHA384   ? len == 48
	       : data.at[0] == HASH_SHA512 ? len == 64
					   : len >= 12;
}

static bool has_ds_length(struct span data)
{
	return has_digest_length(DNS_TYPE_DS, data);
}

static bool has_valid_dohpath(struct span data)
{
	for (struct cursor c = cursor_over(data); c.rest.len;) {
		int key = cursor_u16(&c);
		struct span value = cursor_bytes(&c, cursor_u16(&c));
		if (key == SVC_DOHPATH)
			return rdata_pattern_is_dohpath(value);
	}
	return true;
}

/* clang-format off */
#define T(name) LDNS_RR_TYPE_##name
static const struct rdata_rule {
	uint16_t types[4];
	unsigned field; /* index of the first field that `is_valid` gets */
	bool (*is_valid)(struct span data);
	const char *problem;
} rules[] = {
	{ { T(A6) }, 0, is_a6_address, "expected a prefix length up to 128, the address suffix and an uncompressed prefix name" },
	{ { T(ATMA) }, 0, is_atm_address, "the address is empty, or an E.164 number has characters other than digits" },
	{ { T(DLV), T(TA) }, 0, has_ds_length, "the digest has the wrong length for its type" },
	{ { T(IPSECKEY) }, 2, is_field_present, "the public key is missing" },
	{ { T(KEY) }, 0, is_key_as_flagged, "the flags must say \"no key\" (49152) if and only if the key is missing" },
	{ { T(KEY), T(DNSKEY), T(CDNSKEY), T(RKEY) }, 2, is_key_of_algorithm, "a key of algorithm 253 must start with a name, and one of 254 with an OID" },
	{ { T(NAPTR) }, 4, is_naptr_regexp, "the regexp must be empty or !PATTERN!REPLACEMENT!, with a POSIX extended regular expression that has each referenced group" },
	{ { T(NSEC) }, 1, is_field_present, "the list of types is empty" },
	{ { T(NSEC3) }, 0, has_nsec3_hash_length, "the next hash has the wrong length for its algorithm" },
	{ { T(NXT) }, 1, is_nxt_bitmap, "the bitmap must have only types 1 to 127, and no trailing zero byte" },
	{ { T(RKEY) }, 0, has_zero_flags, "the flags must be 0" },
	{ { T(RRSIG), T(SIG) }, 0, is_signature_of_rrset, "the covered type, the number of labels or the private algorithm's ID is invalid" },
	{ { T(SVCB), T(HTTPS) }, 2, has_valid_dohpath, "dohpath must be a URI template with the variable dns, such as /dns-query{?dns}" },
	{ { T(WKS) }, 1, is_wks_services, "the bitmap must have only ports up to 65535, and no trailing zero byte" },
	{ { T(X25) }, 0, is_x25_address, "the address must be 4 or more digits" },
	{ { T(ZONEMD) }, 2, has_zonemd_length, "the digest must have 48 bytes for SHA-384, 64 for SHA-512, and otherwise at least 12" },
};
/* clang-format on */

static bool breaks_rdata_rule(const struct rdata_rule *rule, uint16_t type, struct span rdata)
{
	struct cursor c = cursor_over(rdata);
	bool applies = false;

	for (size_t i = 0; i < ARRAY_LEN(rule->types) && rule->types[i]; i++)
		applies |= rule->types[i] == type;
	for (size_t i = 0; applies && i < rule->field; i++)
		take_rdata_field(&c, zone_type_fields(type)[i].kind);
	return applies && !rule->is_valid(c.rest);
}

const char *rdata_check(uint16_t type, struct span rdata)
{
	if (!rdata_check_fields(type, rdata))
		return "the data is not valid for this type";
	for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
		if (breaks_rdata_rule(&rules[i], type, rdata))
			return rules[i].problem;
	}
	return NULL;
}

bool rdata_check_type(uint16_t type)
{
	return type != 0 && type != DNS_TYPE_OPT && (type < 128 || type > 255);
}
