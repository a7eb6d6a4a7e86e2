/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie_flags: attributes that every cookie of a response has, whatever its origin thought of (RFC
 * 6265bis 4.1.2). Pure.
 */
#pragma once

#include "edge/http/message.h"

enum cookies_site { COOKIES_AS_THEY_SAY, COOKIES_LAX, COOKIES_STRICT, COOKIES_CROSS_SITE };

struct cookies_conf {
	bool set;
	bool secure;         /* Secure, on responses that go by https */
	bool http_only;      /* HttpOnly */
	int same_site;       /* enum cookies_site; in place of what was said */
	const char **except; /* names of cookies that stay as they are */
	size_t n_except;
};

/* Errors: -ENOBUFS. */
int cookies_harden(const struct cookies_conf *conf, bool https, struct http_head *response);
