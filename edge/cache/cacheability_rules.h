/* SPDX-License-Identifier: Apache-2.0
 *
 * cacheability_rules: decides whether and for how long a response is cached, by RFC 9111 3 and a
 * route's cache configuration. Rules are compiled once, and are then read-only for any thread.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "edge/cache/freshness.h"
#include "edge/cache/key.h"
#include "edge/cache/scope.h"

/* ---- what a shared cache may store (RFC 9111 3); pure ---- */

/* STORABLE, or the reason for not storing. */
enum storable {
	STORABLE,
	STORABLE_NOT_METHOD, /* neither GET nor HEAD */
	STORABLE_NOT_STATUS, /* partial, interim or not understood */
	STORABLE_NOT_NO_STORE,
	STORABLE_NOT_PRIVATE,
	STORABLE_NOT_AUTHORIZED, /* RFC 9111 3.5 */
	STORABLE_NOT_VARY,       /* Vary: * */
	STORABLE_NOT_COOKIE,     /* RFC 9111 7.3 */
	STORABLE_NOT_ALLOWED,    /* nothing allows storing it */
	STORABLE_NOT_REQUEST,    /* only the request forbids it (RFC 9111 5.2.1.5) */
};

/* `request` is the request as received, with its Cache-Control; `fresh` describes the response. The
 * store checks the body's size and completeness. */
enum storable storable_check(const struct http_head *request, const struct http_head *response,
			     const struct freshness *fresh);

/* ---- a route's configuration ---- */

enum { CACHE_SLICE_MIN_BYTES = 64 << 10, CACHE_SLICE_MAX_BYTES = 64 << 20 };

enum cache_set_cookie { CACHE_COOKIE_EXPLICIT, CACHE_COOKIE_REFUSE, CACHE_COOKIE_STRIP };
enum cache_share { CACHE_SHARE_NONE, CACHE_SHARE_REGION };

struct cache_valid_conf {
	const char *status; /* "200", "4xx", "any" */
	int64_t valid_ms;
};

struct cache_rules_conf {
	bool set;
	const char *store;
	int share;          /* enum cache_share */
	const char *shield; /* a region; NULL: none */
	struct cache_key_conf key;
	struct cache_valid_conf *valid;
	size_t n_valid;
	const char **bypass, **no_store; /* templates: true when neither empty nor "0" */
	size_t n_bypass, n_no_store;
	const char **ignore; /* names of response headers to ignore */
	size_t n_ignore;
	const char **targets; /* names of targeted headers; the first one present applies */
	size_t n_targets;
	bool targets_set;
	bool client_cache_control; /* honour the request's Cache-Control */
	int set_cookie;            /* enum cache_set_cookie */
	uint32_t min_uses;
	uint64_t max_object_bytes; /* see cache_rules_max_object() */
	bool max_object_set;
	uint64_t slice_bytes;   /* 0: no slicing */
	int64_t swr_ms, sie_ms; /* apply if the response neither sets nor forbids them */
	int64_t pass_ms;
	int64_t lock_timeout_ms; /* the longest wait for other requests' fetches */
	uint32_t heuristic_pct;
	int64_t heuristic_max_ms;
	bool status_header;               /* send Cache-Status */
	const char *const *token_headers; /* derived: every `jwt.header`; like Authorization */
	size_t n_token_headers;
	struct cache_scope scope; /* derived */
	bool is_off;              /* derived: a stored revision has an invalid `key` */
};

static inline bool cache_is_shared(const struct cache_rules_conf *conf)
{
	return conf->share != CACHE_SHARE_NONE || conf->shield;
}

struct cache;
struct cache_rules;

/* Takes a reference to the store, and borrows the configuration. Errors: -ENOMEM; -EINVAL with a
 * message in `reterr` (160 bytes). */
int cache_rules_new(const struct cache_rules_conf *conf, struct cache *store,
		    struct cache_rules **ret_rules, char *reterr);
void cache_rules_free(struct cache_rules *rules); /* accepts NULL */
const struct cache_rules_conf *cache_rules_conf(const struct cache_rules *rules);
struct cache *cache_rules_store(const struct cache_rules *rules);
/* Returns `max_object`. Without it, only a store without a disk has a limit. */
uint64_t cache_rules_max_object(const struct cache_rules *rules);

/* `info` supplies the request's variables. */
bool cache_rules_bypass(const struct cache_rules *rules, void *info, struct arena *arena);
bool cache_rules_no_store(const struct cache_rules *rules, void *info, struct arena *arena);

/* True if the request has one of `token_headers`. */
bool cache_rules_has_token(const struct cache_rules_conf *conf, const struct http_head *request);
bool cache_rules_ignore(const struct cache_rules *rules, struct span name);
/* True if the status is an error of one request, which the next request need not share. */
bool cache_rules_is_request_error(uint16_t status);
/* Decides whether the response may be stored, and calculates its expiry. `sent_at_s` is the time of
 * the origin request. */
enum storable cache_rules_evaluate(const struct cache_rules *rules, const struct http_head *request,
				   const struct http_head *response, int64_t sent_at_s,
				   int64_t now_s, struct reuse_expiry *ret_expiry);
/* True if the origin or the configuration declares the response shared, whatever the request. A 206
 * counts as a 200. */
bool cache_rules_may_share(const struct cache_rules *rules, const struct http_head *response,
			   int64_t now_s, struct reuse_expiry *ret_expiry);
/* True if `valid` gives this status a TTL. A 206 counts as a 200. */
bool cache_rules_has_ttl(const struct cache_rules *rules, uint16_t status);
/* True if Vary names the client's address or certificate. Such a response is not stored. */
bool cache_rules_varies_by_client(const struct cache_rules *rules, const struct http_head *head);
/* True if a later request could use the stored response: fresh, stale or after revalidation. */
bool can_be_reused(const struct http_head *head, const struct reuse_expiry *lifetime);

/* A response that is uncacheable because of one request must not cause hit-for-pass. */
bool is_request_specific(uint16_t status, enum storable verdict);
/* When a hit-for-pass mark that is made now expires. It lasts at least as long as `pass`. */
int64_t cache_rules_pass_until_s(const struct cache_rules *rules, int64_t now_s);

/* What cache_rules_strip() has removed from a response. */
struct cache_stripped {
	struct http_head unshared; /* headers only for the client that caused the fetch */
	uint32_t *tags;            /* hashes of its surrogate keys; in the arena */
	uint16_t n_tags;
};
/* Removes what must not be stored: Age, the headers named by no-cache="…" and private="…",
 * surrogate keys, and Set-Cookie if so configured. Errors: -ENOBUFS. */
int cache_rules_strip(const struct cache_rules *rules, struct http_head *response,
		      struct arena *arena, struct cache_stripped *ret_stripped);
/* Removes the trailers that cache_rules_strip() would keep from other clients as headers. */
void cache_rules_strip_trailers(const struct cache_rules *rules, const struct http_head *response,
				struct http_head *trailers);
