/* SPDX-License-Identifier: Apache-2.0
 *
 * key: builds the cache key. It is text in three parts: the URL as the rules normalize it, which
 * purges match; the headers and cookies that the rules name; and the request headers that Vary
 * names, once they are known (RFC 9111 4.1).
 *
 * Parts cannot be confused, because a newline separates them and occurs in none of them. Every hit
 * compares the whole key. Pure.
 */
#pragma once

#include "edge/http/message.h"

enum cache_query { CACHE_QUERY_ALL, CACHE_QUERY_NONE };

struct cache_key_conf {
	bool scheme, host, method;
	int query;                               /* enum cache_query */
	const char **query_only, **query_except; /* parameter names; "utm_*" matches a prefix */
	size_t n_query_only, n_query_except;
	const char **headers, **cookies; /* names */
	size_t n_headers, n_cookies;
};

struct cache_key {
	struct span text;  /* in the arena */
	uint32_t url_len;  /* length of the URL part, which purges match */
	uint32_t base_len; /* length without the Vary part */
	uint64_t url_hash, base_hash, hash;
};

/* Errors: -ENOBUFS. */
int cache_key_make(const struct cache_key_conf *conf, const struct http_head *request,
		   struct arena *arena, struct cache_key *ret_key);
/* Returns the request target for the origin. Parameters that are not in the key are removed, so
 * that they cannot affect the cached response. Errors: -ENOBUFS. */
int cache_key_target(const struct cache_key_conf *conf, const struct http_head *request,
		     struct arena *arena, struct span *ret_target);
/* Returns host[:port] as in the key: lower case, no final dot or default port. Errors: -ENOBUFS. */
int cache_key_authority(const struct http_head *request, struct arena *arena,
			struct span *ret_authority);
/* Extends a base key to a variant's. `vary`: comma-separated lower-case names. Errors: -ENOBUFS. */
int cache_key_vary(const struct cache_key *key, struct span vary, const struct http_head *request,
		   struct arena *arena, struct cache_key *ret_key);
/* Extends a base key by `more`, which must begin with a newline. Errors: -ENOBUFS. */
int cache_key_add(const struct cache_key *key, struct span more, struct arena *arena,
		  struct cache_key *ret_key);
/* Extends a base key by the forwarding headers that change the URL, such as X-Forwarded-Host. Most
 * reach the origin only if the peer `is_trusted`, and none that header rules have removed from
 * `sent`. Errors: -ENOBUFS. */
int cache_key_forwarded(const struct http_head *request, const struct http_head *sent,
			bool is_trusted, struct arena *arena, struct cache_key *key);
/* Extends a base key to a slice's key (edge/exchange/cache/slices.h). Errors: -ENOBUFS. */
int cache_key_slice(const struct cache_key *key, uint64_t index, struct arena *arena,
		    struct cache_key *ret_key);
/* Merges all Vary headers and `with` into sorted, unique, lower-case names. Errors: -ENOBUFS. */
int cache_vary_names(const struct http_head *response, struct span with, struct arena *arena,
		     struct span *ret_names);
/* Returns only the URL part of the key, for a purge. Errors: -ENOBUFS. */
int cache_key_url(const struct cache_key_conf *conf, const struct http_head *request,
		  struct arena *arena, struct span *ret_url);

/* ---- key.c, for vary.c ---- */

/* The first pass measures the text, and the second writes it into memory of that size. */
struct key_writer {
	uint8_t *at; /* NULL in the first pass */
	size_t len;
};

typedef void (*write_fn)(struct key_writer *writer, const void *what);

void key_append(struct key_writer *writer, struct span bytes);
void key_append_lower(struct key_writer *writer, struct span bytes);
int key_build_text(write_fn write, const void *what, struct arena *arena, struct span *ret_text);
void key_put_values(struct key_writer *writer, const struct http_head *request, struct span name);
void key_put_spellings(struct key_writer *writer, const struct http_head *request,
		       struct span name);
