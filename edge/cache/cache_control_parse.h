/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_control_parse: parses Cache-Control in requests and responses (RFC 9111 5.2), including
 * stale-while-revalidate and stale-if-error (RFC 5861), immutable (RFC 8246) and targeted headers
 * such as CDN-Cache-Control (RFC 9213). Pure.
 *
 * Parsing is lenient where that is safe. Of duplicate directives the stricter applies, a
 * non-numeric argument counts as 0 seconds (RFC 9111 4.2.1), and unknown directives are ignored.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/base/span.h"
#include "edge/http/message.h"

/* clang-format off */
#define CACHE_FLAGS(X) \
	X(NO_STORE,         "no-store") \
	X(NO_CACHE,         "no-cache") \
	X(PRIVATE,          "private") \
	X(PUBLIC,           "public") \
	X(MUST_REVALIDATE,  "must-revalidate") \
	X(PROXY_REVALIDATE, "proxy-revalidate") \
	X(MUST_UNDERSTAND,  "must-understand") \
	X(NO_TRANSFORM,     "no-transform") \
	X(IMMUTABLE,        "immutable") \
	X(ONLY_IF_CACHED,   "only-if-cached")
#define CACHE_TIMES(X) \
	X(MAX_AGE,   "max-age") \
	X(S_MAXAGE,  "s-maxage") \
	X(SWR,       "stale-while-revalidate") \
	X(SIE,       "stale-if-error") \
	X(MAX_STALE, "max-stale") \
	X(MIN_FRESH, "min-fresh")
/* clang-format on */

enum cache_flag {
#define X(ID, name) CACHE_##ID,
	CACHE_FLAGS(X)
#undef X
		CACHE_N_FLAGS
};
enum cache_time {
#define X(ID, name) CACHE_##ID,
	CACHE_TIMES(X)
#undef X
		CACHE_N_TIMES
};

enum { CACHE_UNSET = -1 };
/* The cap on delta-seconds (RFC 9111 1.2.2), and the value of "max-stale" without a number. */
#define CACHE_FOREVER_S INT64_C(2147483648)

struct cache_control {
	uint32_t flags;                 /* bits: 1 << enum cache_flag */
	int64_t times_s[CACHE_N_TIMES]; /* CACHE_UNSET if absent */
	struct span no_cache_names;     /* from no-cache="a, b", which does not set the flag */
	struct span private_names;      /* from private="a, b", which does not set the flag */
	bool any;                       /* any directive was present, known or not */
};

/* Parses delta-seconds. Anything but digits gives 0, which means stale (RFC 9111 4.2.1). */
int64_t cache_delta_seconds(struct span text);
void cache_control_init(struct cache_control *control);
/* Parses all Cache-Control headers of a message. The spans point into them. */
void cache_control_of(const struct http_head *head, struct cache_control *ret_control);
/* Adds the directives of one header value. The spans point into it. */
void cache_control_read(struct cache_control *control, struct span value);
/* Adds the directives of an RFC 8941 dictionary (CDN-Cache-Control). Returns false and changes
 * nothing if it is malformed; the header must then be ignored (RFC 9213 2.1). */
bool cache_control_read_targeted(struct cache_control *control, struct span value);

static inline bool cache_control_has(const struct cache_control *control, enum cache_flag what)
{
	return control->flags >> what & 1;
}
