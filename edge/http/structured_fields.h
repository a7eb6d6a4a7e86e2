/* SPDX-License-Identifier: Apache-2.0
 *
 * structured_fields: parses Structured Field dictionaries (RFC 8941 3.2, 4.2.2). Parameters and the
 * items of inner lists are validated but skipped, because no caller needs them. Pure.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/base/span.h"

enum sf_type {
	SF_INTEGER,
	SF_DECIMAL, /* `text` */
	SF_STRING,  /* `text` without the quotes, still escaped */
	SF_TOKEN,
	SF_BYTES, /* `text`, still in base64 */
	SF_BOOLEAN,
	SF_INNER_LIST, /* `text` with its parentheses */
};

struct sf_member {
	struct span key;
	enum sf_type type;
	int64_t integer;
	bool boolean;
	struct span text;
};

enum sf_outcome { SF_MEMBER = 0, SF_END = 1, SF_MALFORMED = 2 };

/* Parses the next member and advances *rest. On SF_MALFORMED the caller must ignore the entire
 * header, including earlier members (RFC 8941 4.2). Several header lines count as one, joined by
 * commas. The caller must let the last of duplicate keys win. */
enum sf_outcome sf_dictionary_next(struct span *rest, struct sf_member *ret_member);
