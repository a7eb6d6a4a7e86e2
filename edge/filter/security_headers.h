/* SPDX-License-Identifier: Apache-2.0
 *
 * security_headers: fields that protect who reads a response, in sets under a name, so that nobody
 * has to know them by heart; and those that tell too much. A service says it, a route may say it
 * otherwise. Compiled once, then only read: any thread.
 */
#pragma once

#include "edge/filter/cookie_flags.h"
#include "edge/filter/cors.h"

enum security_headers {
	SECURITY_HEADERS_UNSAID, /* a route: as its service; a service: none */
	SECURITY_HEADERS_NONE,
	SECURITY_HEADERS_BASIC,
	SECURITY_HEADERS_STRICT,
};

struct polish_conf {
	int security_headers; /* enum security_headers */
	struct cors_conf cors;
	struct cookies_conf cookies;
	bool hide_server;     /* Server, and its kin */
	bool hide_server_set; /* else a route follows its service */
};

struct polish;

/* What holds for a route (NULL: for what none is found for) of a service; *ret_polish is NULL when
 * nothing does. Borrowed is the configuration. Errors: -ENOMEM. */
int polish_new(const struct polish_conf *service, const struct polish_conf *route,
	       struct polish **ret_polish);
void polish_free(struct polish *polish); /* NULL is fine */

/* A browser asks whether it may ask: it gets 204, and polish_apply() says the rest. */
bool polish_answers(const struct polish *polish, const struct http_head *request);
/* Errors: -ENOBUFS. */
int polish_apply(const struct polish *polish, const struct http_head *request, bool https,
		 struct http_head *response);
