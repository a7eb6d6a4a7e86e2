/* SPDX-License-Identifier: Apache-2.0
 *
 * record_types: the record types that zone files can name, and the fields of each. Any thread.
 */
#pragma once

#include "core/base/span.h"

enum zone_field_kind {
	FIELD_END = 0,
	/* One token. */
	FIELD_U8,
	FIELD_U16,
	FIELD_U32,
	FIELD_SECONDS,
	FIELD_TIME,
	FIELD_TYPE,
	FIELD_ALGORITHM,
	FIELD_DIGEST_TYPE,
	FIELD_CERT_TYPE,
	FIELD_DSYNC_SCHEME,
	FIELD_IPV4,
	FIELD_IPV6,
	FIELD_EUI48,
	FIELD_EUI64,
	FIELD_ILNP64,
	FIELD_NAME,
	FIELD_STRING,
	FIELD_TAG,
	FIELD_SALT,
	FIELD_BASE32,
	FIELD_LONG_STRING, /* without a length byte */
	FIELD_NSAP,
	FIELD_ATMA,
	FIELD_APL,
	/* Several tokens. */
	FIELD_HEX,
	FIELD_BASE64,
	FIELD_BITMAP,
	FIELD_NXT_BITMAP,
	FIELD_SERVICES,
	FIELD_LOC,
	FIELD_IPSEC_GATEWAY,
	FIELD_AMT_RELAY,
	FIELD_HIP,
	FIELD_SVC_PARAMS,
	FIELD_OPAQUE, /* the type has only the generic form of RFC 3597 */
};

struct zone_field {
	enum zone_field_kind kind;
	bool is_optional, repeats;
	const char *name;
};

/* Reads "MX" or "TYPE15", in any case. */
bool zone_type_parse(struct span text, uint16_t *ret_number);
/* Ends with FIELD_END. An unknown type has one FIELD_OPAQUE. */
const struct zone_field *zone_type_fields(uint16_t type);

/* Checks wire data against the fields, up to the first one that extends to the end of the data. */
bool zone_type_accepts(uint16_t type, struct span rdata);
/* The part of `rdata` that holds case-insensitive names (RFC 4034 6.2). Empty if there is none. */
struct span zone_type_names(uint16_t type, struct span rdata);

enum { ZONE_TYPE_TEXT = 16 };
/* Returns "MX" or "TYPE731", or a query-only type such as "ANY". Any thread. */
const char *zone_type_text(uint16_t type, char text[ZONE_TYPE_TEXT]);
