/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie_flags: adds Secure, HttpOnly and SameSite to Set-Cookie headers (RFC 6265bis 4.1.2). Pure.
 */
#pragma once

#include "edge/http/message.h"

enum cookies_same_site { COOKIES_UNCHANGED, COOKIES_LAX, COOKIES_STRICT, COOKIES_CROSS_SITE };

struct cookies_conf {
	bool set;
	bool secure; /* only on HTTPS responses */
	bool http_only;
	int same_site;       /* enum cookies_same_site; replaces the origin's value */
	const char **except; /* names of cookies to leave unchanged */
	size_t n_except;
};

/* Errors: -ENOBUFS. */
int cookies_harden(const struct cookies_conf *conf, bool https, struct http_head *response);
