/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_stage: what a service and its route change in a request and in its response, beside what
 * every proxy must (proxy_headers.h).
 *
 * The cache stands between the two: it is asked with the request as the configuration has changed
 * it, so that what responses vary by is what their origin saw; and it stores them as they came from
 * there.
 */
#pragma once

#include "edge/exchange/machine/api.h"

enum alter_outcome {
	ALTER_DONE = 0,
	ALTER_REFUSED = 1, /* with what this client says no request can be made: 400 */
};

/* Once, when the route is known and before anybody is asked: which pool it is, and what the request
 * becomes (x->pool, x->to, x->authority, x->asked). Errors: -ENOBUFS. */
int alter_begin(struct exchange *x);
/* x->to, put into a copy of the request. */
void alter_url(const struct exchange *x, struct http_head *head);
/* The cache's key of such a request on a route that has a cache, with the answer of this pool.
 * Errors: -ENOBUFS. */
int alter_key(const struct exchange *x, const struct route *route, uint32_t pool_at,
	      const struct http_head *request, struct cache_key *ret_key);
/* The head that an origin is to get, when forward_request() has made it. Errors: -ENOBUFS. */
int alter_request(const struct exchange *x, struct http_head *upstream);
/* The request as an origin receives it. It borrows from the client's head. Errors: -ENOBUFS. */
int rewrite_for_origin(struct exchange *x, struct http_head *ret_head);
/* The head that the client is to get, when all else has been said. Errors: -ENOBUFS. */
int alter_response(const struct exchange *x, struct http_head *head);
