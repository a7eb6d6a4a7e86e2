/* SPDX-License-Identifier: Apache-2.0
 *
 * multipart: builds the delimiters of a multipart/byteranges body (RFC 9110 14.6) in advance. Pure.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/http/range.h"

/* The body is, for each range, before[i] and its bytes; then `closing`. */
struct multipart {
	struct span content_type; /* of the response; only the parts have Content-Range */
	struct span before[RANGE_MAX];
	struct span closing;
	uint64_t length; /* the Content-Length */
};

/* `complete` and `content_type` (empty: none) are the representation's length and type. The
 * boundary has 128 random bits, so it does not occur in a body by accident. All texts are in the
 * arena. Errors: -ENOBUFS, -EOVERFLOW (the length exceeds 64 bits). */
int multipart_compose(const struct range_set *set, struct span content_type, uint64_t complete,
		      struct rng *rng, struct arena *arena, struct multipart *ret_multipart);
