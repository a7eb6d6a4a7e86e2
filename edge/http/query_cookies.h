/* SPDX-License-Identifier: Apache-2.0
 *
 * query_cookies: the parameters of a query (`a=1&b=2`) and the cookies of a request (RFC 6265 5.4),
 * one after the other, byte for byte as they came: `%61` is no `a`, for the origin may think so
 * too. Pure.
 */
#pragma once

#include "edge/http/message.h"

struct http_pair {
	struct span name;
	struct span value; /* empty without a '=' */
};

struct http_pairs {
	struct span rest;             /* of what is being read */
	const struct http_head *head; /* cookies: more lines may follow; NULL: none does */
	uint16_t next_field;
	uint8_t separator;
};

struct http_pairs http_query_pairs(struct span query);
struct http_pairs http_cookie_pairs(const struct http_head *request);
/* False: there are no more. Those without a name are left out; what it gives is borrowed from the
 * request. */
bool http_pairs_next(struct http_pairs *pairs, struct http_pair *ret_pair);
/* The first of that name. */
bool http_pairs_find(struct http_pairs pairs, struct span name, struct span *ret_value);

/* Takes all parameters, or cookies, of that name out of the request, so that nobody behind sees
 * them, and no log. Errors: -ENOBUFS. */
int http_query_drop(struct http_head *request, struct span name);
int http_cookie_drop(struct http_head *request, struct span name);
