/* SPDX-License-Identifier: Apache-2.0
 *
 * conditional_request: evaluates conditional requests such as If-None-Match (RFC 9110 13). Pure.
 */
#pragma once

#include "core/base/span.h"
#include "edge/http/message.h"

/* ---- entity tags ---- */

/* Parses and compares ETag values, alone and in lists (RFC 9110 8.8.3). Pure.
 *
 * Origins send malformed tags (no quotes, "w/" for "W/"), and clients echo them. Such a tag is weak
 * and equals only identical text: enough for a 304, but never for combining ranges. */

struct entity_tag {
	struct span opaque; /* with its quotes; the entire text if malformed */
	bool weak;          /* or malformed */
};

/* Parses all of `text` as one tag. Returns false if it is empty. */
bool entity_tag_parse(struct span text, struct entity_tag *ret_tag);
/* Parses the next tag of a list and advances *rest. Returns false at the end. */
bool entity_tag_next(struct span *rest, struct entity_tag *ret_tag);
/* Accepts a quoted tag, with or without W/. */
bool entity_tag_is_valid(struct span text);

/* Weak and strong comparison (RFC 9110 8.8.3.2). Only strong equality implies identical bytes. */
bool entity_tag_weak_eq(const struct entity_tag *a, const struct entity_tag *b);
bool entity_tag_strong_eq(const struct entity_tag *a, const struct entity_tag *b);

/* ---- preconditions ---- */

/* The spans are borrowed from the response's head. */
struct validators {
	uint16_t status;
	bool has_etag, has_date, has_last_modified;
	struct entity_tag etag;
	int64_t date_s; /* Date, or the time of receipt without one */
	int64_t last_modified_s;
};
void validators_read(const struct http_head *response, int64_t received_s,
		     struct validators *ret_validators);

enum precondition {
	PRECONDITION_PASSED = 0,
	PRECONDITION_NOT_MODIFIED = 1, /* 304 */
	PRECONDITION_FAILED = 2,       /* 412 */
};

/* A cache must ignore If-Match and If-Unmodified-Since, so it never returns 412. It uses Date if
 * Last-Modified is missing (RFC 9111 4.3.2). */
enum precondition_role { PRECONDITION_BY_CACHE, PRECONDITION_BY_ORIGIN };

/* Follows the order of RFC 9110 13.2.2. A response other than 2xx always passes (13.2.1). */
enum precondition precondition_evaluate(const struct http_head *request,
					const struct validators *stored,
					enum precondition_role role, int64_t now_s);
/* Returns true if If-Range is absent or matches. A date must be equal and strong: Date is at least
 * a second after Last-Modified (RFC 9110 13.1.5, 8.8.2.2). */
bool precondition_allows_range(const struct http_head *request, const struct validators *stored,
			       int64_t now_s);
