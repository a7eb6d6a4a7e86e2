/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_eligibility: decides whether to compress a response, and with which content coding.
 * Read-only; any thread.
 */
#pragma once

#include "edge/filter/encoder.h"
#include "edge/http/message.h"

struct compress_conf {
	bool set;
	int *codings; /* enum coding; the first wins a tie in Accept-Encoding */
	size_t n_codings;
	const char **types; /* each may contain one "*" wildcard */
	size_t n_types;
	bool types_set; /* false: the default types */
	uint64_t min_bytes;
	struct compress_levels_conf {
		uint32_t zstd, br, gzip;
		bool is_set[N_CODINGS];
	} levels;
};

/* True if the response may be compressed and is worth it. It then varies by Accept-Encoding,
 * whatever this client accepts. */
bool compress_applies(const struct compress_conf *conf, const struct http_head *response);
/* Selects the best coding that the route and the client share. Returns false for identity. */
bool compress_choose(const struct compress_conf *conf, const struct http_head *request,
		     enum coding *ret_coding);
unsigned compress_level(const struct compress_conf *conf, enum coding coding);

/* True for server-sent events, each of which must be flushed at once. */
bool compress_is_event_stream(struct span content_type);
