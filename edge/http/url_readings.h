/* SPDX-License-Identifier: Apache-2.0
 *
 * url_readings: the ways in which origins read an ambiguous URL. An origin receives the URL as the
 * client sent it, and may resolve more than the edge (`/admin;x/`) or less (`/admin/../public`).
 * A restriction is safe only if it is applied to every reading. Pure.
 */
#pragma once

#include "edge/http/message.h"

/* How a reading differs from path_resolve(). */
enum url_deviation {
	URL_KEEPS_EMPTY_SEGMENTS = 1 << 0,
	URL_KEEPS_DOT_SEGMENTS = 1 << 1,
	URL_KEEPS_ENCODED_DOTS = 1 << 2,
	URL_KEEPS_ENCODED_SLASH = 1 << 3,
	URL_KEEPS_ENCODED_LINE_FEED = 1 << 4, /* "." in a regular expression misses a decoded one */
	URL_SPLITS_AT_BACKSLASH = 1 << 5,
	URL_SPLITS_AT_ENCODED_BACKSLASH = 1 << 6,
	URL_DROPS_PARAMETERS = 1 << 7,   /* from ";" to the end of the segment */
	URL_DECODES_PARAMETERS = 1 << 8, /* before it drops them */
	URL_DECODES_QUERY = 1 << 9,      /* its unreserved characters (RFC 3986 2.3) */
};

/* A URL to which more deviations apply is refused, because each doubles the readings. */
enum { URL_MAX_DEVIATIONS = 5 };

struct url_readings {
	/* The current reading. Its spans are valid until the next one. */
	struct span path;      /* decoded */
	struct http_head head; /* the request with this reading as its URL */
	unsigned deviations;

	const struct http_head *sent;
	struct arena *arena;
	unsigned possible;
	uint8_t *buffer;
};

/* Tests whether the URL has any reading but the one that was sent. */
bool url_is_ambiguous(const struct http_head *head, bool with_query);
/* Makes the first reading, which has no deviations. `possible` limits the deviations. Errors:
 * -E2BIG (URL_MAX_DEVIATIONS), -ENOBUFS. */
int url_readings_begin(struct url_readings *readings, const struct http_head *sent,
		       unsigned possible, struct arena *arena);
enum url_reading_outcome { URL_READING = 0, URL_READINGS_END = 1 };
/* Errors: -ENOBUFS. */
int url_readings_next(struct url_readings *readings);
