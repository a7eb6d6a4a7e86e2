/* SPDX-License-Identifier: Apache-2.0
 *
 * range: parses Range (RFC 9110 14.1.2, 14.2), and parses and formats Content-Range (14.4). Pure.
 *
 * An expensive or malformed Range is ignored, and the client gets the full response, as RFC 9110
 * 14.2 and 17.15 allow. The limits are RANGE_MAX ranges (Apache: 200; Varnish: 1) and two
 * overlapping ranges (Apache: 20; nginx limits their total length). nginx answers a malformed Range
 * with 416. Accepted ranges are disjoint, so they cost at most the full body and a few delimiters.
 */
#pragma once

#include "core/base/arena.h"
#include "edge/http/message.h"

enum {
	RANGE_MAX = 16,
	/* The approximate overhead of one part (RFC 9110 15.3.7.2). Closer ranges are merged. */
	RANGE_GAP_BYTES = 80,
};

struct range {
	uint64_t first, last; /* inclusive */
};

static inline uint64_t range_bytes(struct range range)
{
	return range.last - range.first + 1;
}

/* The ranges lie within the representation and do not touch. They are in request order; a merged
 * range takes the position of its first part (RFC 9110 15.3.7.2). */
struct range_set {
	struct range ranges[RANGE_MAX];
	size_t n;       /* 1: a plain 206; more: multipart/byteranges */
	bool ascending; /* one sequential read can serve them */
};

enum range_outcome {
	RANGE_OK = 0,
	RANGE_IGNORED = 1,       /* send the full response */
	RANGE_UNSATISFIABLE = 2, /* 416, with content_range_compose(NULL) */
};

/* Parses a Range value for a representation of `complete` bytes. An empty representation has no
 * valid range, so Range is ignored (RFC 9110 14.2 allows it). */
enum range_outcome range_parse(struct span value, uint64_t complete, struct range_set *ret_set);
/* Parses a request's Range, which counts only on GET (RFC 9110 14.2) and if it is not repeated.
 * Check If-Range first, with precondition_allows_range(). */
enum range_outcome range_of_request(const struct http_head *request, uint64_t complete,
				    struct range_set *ret_set);

/* A 206 has the range and usually the complete length. A 416 has only the length. */
struct content_range {
	bool has_range;
	struct range range;
	bool has_complete;
	uint64_t complete;
};
/* Returns false for another unit or an invalid value (RFC 9110 14.4), which invalidates a 206. */
bool content_range_parse(struct span value, struct content_range *ret_content_range);
/* Formats the value in the arena. A NULL `range` gives the value for a 416. Errors: -ENOBUFS. */
int content_range_compose(const struct range *range, uint64_t complete, struct arena *arena,
			  struct span *ret_value);
