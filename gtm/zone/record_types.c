/* SPDX-License-Identifier: Apache-2.0
 *
 * record_types: the table of record types. A new type with existing field kinds needs only a row.
 */
#include "gtm/zone/record_types.h"

#include <ldns/ldns.h>

#include "core/base/obj.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/wire.h"

struct rr_type {
	uint16_t number;
	struct span name;
	const struct zone_field *fields;
};

/* clang-format off */
#define ONE(kind, name)         { FIELD_##kind, false, false, name }
#define OPTIONAL(kind, name)    { FIELD_##kind, true, false, name }
#define ONE_OR_MORE(kind, name) { FIELD_##kind, false, true, name }
#define ANY_NUMBER(kind, name)  { FIELD_##kind, true, true, name }
#define LIKE(number, name, fields) { number, { (const uint8_t *)(name), sizeof(name) - 1 }, fields }
#define TYPE(number, name, ...) \
	LIKE(number, name, ((const struct zone_field[]){ __VA_ARGS__, { 0 } }))

static const struct zone_field opaque_fields[] = { ONE(OPAQUE, "data"), { 0 } };
static const struct zone_field text_fields[] = { ONE_OR_MORE(STRING, "text"), { 0 } };
static const struct zone_field signature_fields[] = { ONE(TYPE, "type covered"),
	ONE(ALGORITHM, "algorithm"), ONE(U8, "labels"), ONE(SECONDS, "original TTL"),
	ONE(TIME, "expiration"), ONE(TIME, "inception"), ONE(U16, "key tag"), ONE(NAME, "signer"),
	ONE(BASE64, "signature"), { 0 } };
static const struct zone_field digest_fields[] = { ONE(U16, "key tag"), ONE(ALGORITHM, "algorithm"),
	ONE(DIGEST_TYPE, "digest type"), ONE(HEX, "digest"), { 0 } };
static const struct zone_field key_fields[] = { ONE(U16, "flags"), ONE(U8, "protocol"),
	ONE(ALGORITHM, "algorithm"), ONE(BASE64, "public key"), { 0 } };
static const struct zone_field association_fields[] = { ONE(U8, "usage"), ONE(U8, "selector"),
	ONE(U8, "matching type"), ONE(HEX, "certificate data"), { 0 } };
static const struct zone_field service_fields[] = { ONE(U16, "priority"), ONE(NAME, "target"),
	OPTIONAL(SVC_PARAMS, "parameter"), { 0 } };

static const struct rr_type types[] = {
	TYPE(1, "A", ONE(IPV4, "address")),
	TYPE(2, "NS", ONE(NAME, "name server")),
	TYPE(3, "MD", ONE(NAME, "host")),
	TYPE(4, "MF", ONE(NAME, "host")),
	TYPE(5, "CNAME", ONE(NAME, "target")),
	TYPE(6, "SOA", ONE(NAME, "primary server"), ONE(NAME, "mailbox"), ONE(U32, "serial"),
	     ONE(SECONDS, "refresh"), ONE(SECONDS, "retry"), ONE(SECONDS, "expire"),
	     ONE(SECONDS, "minimum")),
	TYPE(7, "MB", ONE(NAME, "host")),
	TYPE(8, "MG", ONE(NAME, "mailbox")),
	TYPE(9, "MR", ONE(NAME, "mailbox")),
	LIKE(10, "NULL", opaque_fields),
	TYPE(11, "WKS", ONE(IPV4, "address"), ONE(SERVICES, "protocol")),
	TYPE(12, "PTR", ONE(NAME, "target")),
	TYPE(13, "HINFO", ONE(STRING, "CPU"), ONE(STRING, "OS")),
	TYPE(14, "MINFO", ONE(NAME, "responsible mailbox"), ONE(NAME, "error mailbox")),
	TYPE(15, "MX", ONE(U16, "preference"), ONE(NAME, "mail server")),
	LIKE(16, "TXT", text_fields),
	TYPE(17, "RP", ONE(NAME, "mailbox"), ONE(NAME, "TXT name")),
	TYPE(18, "AFSDB", ONE(U16, "subtype"), ONE(NAME, "host")),
	TYPE(19, "X25", ONE(STRING, "address")),
	TYPE(20, "ISDN", ONE(STRING, "address"), OPTIONAL(STRING, "subaddress")),
	TYPE(21, "RT", ONE(U16, "preference"), ONE(NAME, "host")),
	TYPE(22, "NSAP", ONE(NSAP, "address")),
	TYPE(23, "NSAP-PTR", ONE(NAME, "target")),
	LIKE(24, "SIG", signature_fields),
	TYPE(25, "KEY", ONE(U16, "flags"), ONE(U8, "protocol"), ONE(ALGORITHM, "algorithm"),
	     OPTIONAL(BASE64, "public key")),
	TYPE(26, "PX", ONE(U16, "preference"), ONE(NAME, "RFC 822 name"), ONE(NAME, "X.400 name")),
	TYPE(27, "GPOS", ONE(STRING, "longitude"), ONE(STRING, "latitude"),
	     ONE(STRING, "altitude")),
	TYPE(28, "AAAA", ONE(IPV6, "address")),
	TYPE(29, "LOC", ONE(LOC, "latitude")),
	TYPE(30, "NXT", ONE(NAME, "next name"), OPTIONAL(NXT_BITMAP, "types")),
	TYPE(31, "EID", ONE(HEX, "identifier")),
	TYPE(32, "NIMLOC", ONE(HEX, "locator")),
	TYPE(33, "SRV", ONE(U16, "priority"), ONE(U16, "weight"), ONE(U16, "port"),
	     ONE(NAME, "target")),
	TYPE(34, "ATMA", ONE(ATMA, "address")),
	TYPE(35, "NAPTR", ONE(U16, "order"), ONE(U16, "preference"), ONE(STRING, "flags"),
	     ONE(STRING, "services"), ONE(STRING, "regexp"), ONE(NAME, "replacement")),
	TYPE(36, "KX", ONE(U16, "preference"), ONE(NAME, "exchanger")),
	TYPE(37, "CERT", ONE(CERT_TYPE, "certificate type"), ONE(U16, "key tag"),
	     ONE(ALGORITHM, "algorithm"), ONE(BASE64, "certificate")),
	LIKE(38, "A6", opaque_fields),
	TYPE(39, "DNAME", ONE(NAME, "target")),
	TYPE(40, "SINK", ONE(U8, "meaning"), ONE(U8, "coding"), ONE(U8, "subcoding"),
	     OPTIONAL(BASE64, "data")),
	LIKE(41, "OPT", opaque_fields),
	TYPE(42, "APL", ANY_NUMBER(APL, "prefix")),
	LIKE(43, "DS", digest_fields),
	TYPE(44, "SSHFP", ONE(U8, "algorithm"), ONE(U8, "fingerprint type"),
	     ONE(HEX, "fingerprint")),
	TYPE(45, "IPSECKEY", ONE(U8, "precedence"), ONE(IPSEC_GATEWAY, "gateway type"),
	     OPTIONAL(BASE64, "public key")),
	LIKE(46, "RRSIG", signature_fields),
	TYPE(47, "NSEC", ONE(NAME, "next name"), OPTIONAL(BITMAP, "types")),
	LIKE(48, "DNSKEY", key_fields),
	TYPE(49, "DHCID", ONE(BASE64, "digest")),
	TYPE(50, "NSEC3", ONE(U8, "algorithm"), ONE(U8, "flags"), ONE(U16, "iterations"),
	     ONE(SALT, "salt"), ONE(BASE32, "next hash"), OPTIONAL(BITMAP, "types")),
	TYPE(51, "NSEC3PARAM", ONE(U8, "algorithm"), ONE(U8, "flags"), ONE(U16, "iterations"),
	     ONE(SALT, "salt")),
	LIKE(52, "TLSA", association_fields),
	LIKE(53, "SMIMEA", association_fields),
	TYPE(55, "HIP", ONE(HIP, "algorithm"), ANY_NUMBER(NAME, "rendezvous server")),
	LIKE(56, "NINFO", text_fields),
	LIKE(57, "RKEY", key_fields),
	TYPE(58, "TALINK", ONE(NAME, "previous name"), ONE(NAME, "next name")),
	LIKE(59, "CDS", digest_fields),
	LIKE(60, "CDNSKEY", key_fields),
	TYPE(61, "OPENPGPKEY", ONE(BASE64, "public key")),
	TYPE(62, "CSYNC", ONE(U32, "serial"), ONE(U16, "flags"), OPTIONAL(BITMAP, "types")),
	TYPE(63, "ZONEMD", ONE(U32, "serial"), ONE(U8, "scheme"), ONE(U8, "algorithm"),
	     ONE(HEX, "digest")),
	LIKE(64, "SVCB", service_fields),
	LIKE(65, "HTTPS", service_fields),
	TYPE(66, "DSYNC", ONE(TYPE, "type"), ONE(DSYNC_SCHEME, "scheme"), ONE(U16, "port"),
	     ONE(NAME, "target")),
	TYPE(67, "HHIT", ONE(BASE64, "data")),
	TYPE(68, "BRID", ONE(BASE64, "data")),
	LIKE(99, "SPF", text_fields),
	LIKE(100, "UINFO", opaque_fields),
	LIKE(101, "UID", opaque_fields),
	LIKE(102, "GID", opaque_fields),
	LIKE(103, "UNSPEC", opaque_fields),
	TYPE(104, "NID", ONE(U16, "preference"), ONE(ILNP64, "node ID")),
	TYPE(105, "L32", ONE(U16, "preference"), ONE(IPV4, "locator")),
	TYPE(106, "L64", ONE(U16, "preference"), ONE(ILNP64, "locator")),
	TYPE(107, "LP", ONE(U16, "preference"), ONE(NAME, "target")),
	TYPE(108, "EUI48", ONE(EUI48, "address")),
	TYPE(109, "EUI64", ONE(EUI64, "address")),
	LIKE(255, "ANY", opaque_fields),
	TYPE(256, "URI", ONE(U16, "priority"), ONE(U16, "weight"), ONE(LONG_STRING, "target")),
	TYPE(257, "CAA", ONE(U8, "flags"), ONE(TAG, "tag"), ONE(LONG_STRING, "value")),
	LIKE(258, "AVC", text_fields),
	TYPE(259, "DOA", ONE(U32, "enterprise"), ONE(U32, "type"), ONE(U8, "location"),
	     ONE(STRING, "media type"), OPTIONAL(BASE64, "data")),
	TYPE(260, "AMTRELAY", ONE(U8, "precedence"), ONE(AMT_RELAY, "discovery flag")),
	LIKE(261, "RESINFO", text_fields),
	LIKE(262, "WALLET", text_fields),
	LIKE(32768, "TA", digest_fields),
	LIKE(32769, "DLV", digest_fields),
	TYPE(ZONE_ALIAS_TYPE, "ALIAS", ONE(NAME, "target")),
	TYPE(ZONE_ALIAS_TYPE, "ANAME", ONE(NAME, "target")),
};
/* clang-format on */

bool zone_type_parse(struct span text, uint16_t *ret_number)
{
	uint64_t number;

	for (size_t i = 0; i < ARRAY_LEN(types); i++) {
		if (span_ieq(text, types[i].name)) {
			*ret_number = types[i].number;
			return true;
		}
	}
	if (!span_ieq(span_first(text, 4), SPAN_LIT("TYPE")) ||
	    !span_to_u64(span_from(text, 4), UINT16_MAX, &number))
		return false;
	*ret_number = (uint16_t)number;
	return true;
}

const struct zone_field *zone_type_fields(uint16_t type)
{
	for (size_t i = 0; i < ARRAY_LEN(types); i++) {
		if (types[i].number == type)
			return types[i].fields;
	}
	return opaque_fields;
}

/* Returns the first field's length. 0: it extends to the end. Above rdata.len: it is invalid. */
static size_t field_wire_len(enum zone_field_kind kind, struct span rdata)
{
	static const uint8_t fixed[FIELD_OPAQUE + 1] = {
		[FIELD_U8] = 1,           [FIELD_ALGORITHM] = 1, [FIELD_DIGEST_TYPE] = 1,
		[FIELD_DSYNC_SCHEME] = 1, [FIELD_U16] = 2,       [FIELD_TYPE] = 2,
		[FIELD_CERT_TYPE] = 2,    [FIELD_U32] = 4,       [FIELD_SECONDS] = 4,
		[FIELD_TIME] = 4,         [FIELD_IPV4] = 4,      [FIELD_IPV6] = 16,
		[FIELD_EUI48] = 6,        [FIELD_EUI64] = 8,     [FIELD_ILNP64] = 8,
	};

	if (kind == FIELD_NAME)
		return wire_name_len(rdata) ?: SIZE_MAX;
	if (kind == FIELD_STRING || kind == FIELD_TAG || kind == FIELD_SALT || kind == FIELD_BASE32)
		return rdata.len ? 1u + rdata.at[0] : SIZE_MAX;
	return fixed[kind];
}

bool zone_type_accepts(uint16_t type, struct span rdata)
{
	for (const struct zone_field *field = zone_type_fields(type); field->kind; field++) {
		if (field->is_optional && rdata.len == 0)
			return true;
		do {
			size_t len = field_wire_len(field->kind, rdata);
			if (len == 0 || len > rdata.len)
				return len == 0;
			rdata = span_from(rdata, len);
		} while (field->repeats && rdata.len);
	}
	return rdata.len == 0;
}

struct span zone_type_names(uint16_t type, struct span rdata)
{
	struct span names = SPAN_NONE;

	if (type > DNS_TYPE_DNAME) /* later types are compared byte by byte (RFC 3597 6) */
		return names;
	for (const struct zone_field *field = zone_type_fields(type); field->kind; field++) {
		size_t len = field_wire_len(field->kind, rdata);
		if (len == 0 || len > rdata.len)
			break;
		if (field->kind == FIELD_NAME) /* the names of a type are adjacent */
			names = span_of(names.len ? names.at : rdata.at, names.len + len);
		rdata = span_from(rdata, len);
	}
	return names;
}

const char *zone_type_text(uint16_t type, char text[ZONE_TYPE_TEXT])
{
	const ldns_rr_descriptor *known = ldns_rr_descript(type);

	switch (type) { /* ldns has no descriptors for query-only and private types */
	case DNS_TYPE_IXFR:
		return "IXFR";
	case DNS_TYPE_AXFR:
		return "AXFR";
	case DNS_TYPE_ANY:
		return "ANY";
	case ZONE_ALIAS_TYPE:
		return "ALIAS";
	default:
		if (known->_name)
			return known->_name;
		snprintf(text, ZONE_TYPE_TEXT, "TYPE%u", type);
		return text;
	}
}
