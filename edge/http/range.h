/* SPDX-License-Identifier: Apache-2.0
 *
 * range: range requests. Parses Range (RFC 9110 14.1.2, 14.2) and Content-Range (14.4), applies a
 * request's conditions and ranges to a response head, and builds the multipart delimiters. Pure.
 *
 * An expensive or malformed Range is ignored, and the client gets the full response, as RFC 9110
 * 14.2 and 17.15 allow. The limits are RANGE_MAX ranges (Apache: 200; Varnish: 1) and two
 * overlapping ranges (Apache: 20; nginx limits their total length). nginx answers a malformed Range
 * with 416. Accepted ranges are disjoint, so they cost at most the full body and a few delimiters.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/rng.h"
#include "edge/http/conditional_request.h"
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

/* ---- multipart ---- */

/* Builds the delimiters of a multipart/byteranges body (RFC 9110 14.6) in advance. */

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

/* ---- the response ---- */

/* Applies preconditions and then Range to a response (RFC 9110 13.2.2). It rewrites the 200 head as
 * 206, 304, 412 or 416; the caller sends the selected bytes. */

/* The progress of a multipart/byteranges body. */
struct selected_parts {
	struct range_set ranges;
	struct multipart text;
	size_t next; /* the next part; after the last one, the closing delimiter */
	bool ended;
};

enum selection_kind {
	SELECTION_FULL,   /* the head is unchanged */
	SELECTION_EMPTY,  /* 304, 412 or 416 */
	SELECTION_RANGE,  /* 206, of `range` */
	SELECTION_RANGES, /* 206, of `parts` */
};

struct selection {
	enum selection_kind kind;
	struct range range;
	struct selected_parts *parts; /* in the arena */
};

struct selection_setup {
	const struct http_head *request;
	enum precondition_role role;
	int64_t now_s;
	bool seekable; /* the body can be read in any order */
	struct rng *rng;
	struct arena *arena;
};

/* Returns true if the request has Range or a precondition header. Most requests have neither. */
bool selection_is_requested(const struct http_head *request);
/* `head` is the full 200 response. Ranges are ignored if its length is unknown. Errors: -ENOBUFS.
 */
int selection_apply(const struct selection_setup *setup, struct http_head *head,
		    struct selection *ret_selection);
/* Returns the next part's delimiter text and range; after the last part, the closing text and a
 * NULL range. Returns false when nothing is left. */
bool selection_next(struct selected_parts *parts, struct span *ret_text,
		    const struct range **ret_range);
