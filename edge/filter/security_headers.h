/* SPDX-License-Identifier: Apache-2.0
 *
 * security_headers: a route's response header policy: security header presets, hiding of the Server
 * header, CORS and cookie flags. A route's settings override its service's. Compiled once, then
 * read by any thread.
 */
#pragma once

#include "edge/filter/cookie_flags.h"
#include "edge/filter/cors.h"

enum security_headers {
	SECURITY_HEADERS_UNSAID, /* a route inherits from its service; a service has none */
	SECURITY_HEADERS_NONE,
	SECURITY_HEADERS_BASIC,
	SECURITY_HEADERS_STRICT,
};

struct polish_conf {
	int security_headers; /* enum security_headers */
	struct cors_conf cors;
	struct cookies_conf cookies;
	bool hide_server;     /* removes Server, X-Powered-By and similar headers */
	bool hide_server_set; /* false: a route inherits from its service */
};

struct polish;

/* Builds the policy of a route, or with `route` NULL that for unmatched requests. *ret_policy is
 * NULL if there is nothing to apply. Borrows the configuration. Errors: -ENOMEM. */
int polish_new(const struct polish_conf *service, const struct polish_conf *route,
	       struct polish **ret_polish);
void polish_free(struct polish *polish); /* NULL is fine */

/* True for a CORS preflight: the edge answers 204, and header_policy_apply() adds the headers. */
bool polish_answers(const struct polish *polish, const struct http_head *request);
/* Errors: -ENOBUFS. */
int polish_apply(const struct polish *polish, const struct http_head *request, bool https,
		 struct http_head *response);
