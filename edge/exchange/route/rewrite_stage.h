/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_stage: applies a service's and a route's URL rewrites, header rules and Location
 * rewriting. The headers that every proxy must set are in forwarded_headers.h.
 *
 * The cache sees the request after the header rules, so that Vary refers to what the origin saw. It
 * stores the response before them.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

enum rewrite_stage_result {
	REWRITE_STAGE_OK = 0,
	REWRITE_STAGE_INVALID = 1, /* this request's values give an invalid host or path: 400 */
};

/* Sets x->pool, x->url, x->authority and x->cache_req. Call it once, after routing and before the
 * cache or an origin is used. Errors: -ENOBUFS. */
int rewrite_stage_begin(struct exchange *x);
/* Puts x->url into a copy of the request. */
void rewrite_apply_url(const struct exchange *x, struct http_head *head);
/* Builds the cache key of `request` for a caching route and one of its pools. Errors: -ENOBUFS. */
int rewrite_cache_key(const struct exchange *x, const struct route *route, uint32_t pool_at,
		      const struct http_head *request, struct cache_key *ret_key);
/* Applies the header rules to the origin request, after the proxy headers. Errors: -ENOBUFS. */
int rewrite_request_headers(const struct exchange *x, struct http_head *upstream);
/* The request as an origin receives it. It borrows from the client's head. Errors: -ENOBUFS. */
int rewrite_for_origin(struct exchange *x, struct http_head *ret_head);
/* Rewrites an origin's redirects and cookies, before the edge adds its own. Errors: -ENOBUFS. */
int rewrite_origin_headers(const struct exchange *x, struct http_head *head);
/* Applies the header rules to the response. Errors: -ENOBUFS. */
int rewrite_response_headers(const struct exchange *x, struct http_head *head);
