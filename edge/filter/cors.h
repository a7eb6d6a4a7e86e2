/* SPDX-License-Identifier: Apache-2.0
 *
 * cors: answers preflight requests and sets Access-Control-* headers (the Fetch standard, "CORS
 * protocol"). The edge replaces the origin's headers on delivery, so a cached response is correct
 * for every requester. Compiled once, then read by any thread.
 */
#pragma once

#include "edge/http/message.h"

struct cors_conf {
	bool set;
	/* In the form that browsers send. "*." before the host matches subdomains, "*" as the port
	 * matches any port, and "*" alone matches every origin. */
	const char **origins;
	size_t n_origins;
	const char **methods; /* in addition to GET, HEAD and POST, which are always allowed */
	size_t n_methods;
	const char **headers; /* allowed request headers; "*": all that the preflight lists */
	size_t n_headers;
	const char **expose; /* response headers that pages may read */
	size_t n_expose;
	bool credentials; /* allows cookies; never with the origin "*" */
	int64_t max_age_ms;
};

struct cors;

/* Borrows `conf`. Errors: -ENOMEM. */
int cors_new(const struct cors_conf *conf, struct cors **ret_cors);
void cors_free(struct cors *cors); /* NULL is fine */

/* A preflight request has no cookies or credentials, and is not forwarded to an origin. */
bool cors_is_preflight(const struct http_head *request);
/* Replaces the response's CORS headers with those of the policy. Errors: -ENOBUFS. */
int cors_apply(const struct cors *cors, const struct http_head *request,
	       struct http_head *response);

/* Validates an entry of `origins`. */
bool cors_origin_is_valid(struct span origin);
