/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_rules: what a route says of compression, and what that means for one response. Only
 * read, by any thread.
 */
#pragma once

#include "edge/filter/encoder.h"
#include "edge/http/message.h"

struct compress_conf {
	bool set;
	int *codings; /* enum coding: of those that a client takes alike, the first */
	size_t n_codings;
	const char **types; /* one "*" may stand in each for anything */
	size_t n_types;
	bool types_set; /* else the usual ones */
	uint64_t min_bytes;
	struct compress_levels_conf {
		uint32_t zstd, br, gzip;
		bool is_set[N_CODINGS];
	} levels;
};

/* May this response be compressed, and is it worth it? Then what answers varies by Accept-Encoding,
 * whatever this client takes. */
bool compress_fits(const struct compress_conf *conf, const struct http_head *response);
/* The best coding of those that the route has and the client takes. False: as it is. */
bool compress_choose(const struct compress_conf *conf, const struct http_head *request,
		     enum coding *ret_coding);
unsigned compress_level(const struct compress_conf *conf, enum coding coding);

/* Every event is to reach the client at once. */
bool compress_is_events(struct span content_type);
