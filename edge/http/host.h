/* SPDX-License-Identifier: Apache-2.0
 *
 * host: parses Host, :authority and the authority of an absolute-form target. There is one parser,
 * so that the same text means the same server in every HTTP version. Any thread.
 */
#pragma once

#include "core/base/arena.h"

struct http_host {
	struct span authority; /* as received, without an empty port */
	struct span host; /* in the arena; lower case, no port or trailing dot; IPv6 in brackets */
	uint16_t port;    /* 0: none */
};

enum http_host_outcome { HTTP_HOST_OK = 0, HTTP_HOST_BAD = 1 };

/* uri-host [":" port] (RFC 9110 7.2): a reg-name of RFC 3986 3.2.2 with no empty label, an IPv4 or
 * a bracketed IPv6 address; never empty, no userinfo. Errors: -ENOBUFS. */
int http_host_parse(struct span text, struct arena *arena, struct http_host *ret_host);
/* Returns true if both name the same server. `scheme` supplies the default port. */
bool http_host_same(const struct http_host *a, const struct http_host *b, struct span scheme);
