/* SPDX-License-Identifier: Apache-2.0
 *
 * credentials: what a request shows of who sends it (RFC 9110 11.6.2), and the ways to say that it
 * does not suffice. Reading is pure.
 */
#pragma once

#include "edge/guard/auth_cache.h"

enum credentials_outcome {
	CREDENTIALS_THERE = 0,
	CREDENTIALS_NONE = 1,      /* no Authorization, or one of another scheme */
	CREDENTIALS_MALFORMED = 2, /* or more than one */
};
/* What follows the scheme, in Authorization: a token68. Borrowed from the request. */
int credentials_find(const struct http_head *request, struct span scheme, struct span *ret_text);
/* NAME:PASSWORD of RFC 7617, decoded in the arena. Errors: -ENOBUFS. */
int credentials_basic(struct span text, struct arena *arena, struct span *ret_pair);

/* 401 with a challenge, which is borrowed as long as the arena. Errors end in 431. */
enum guard_outcome credentials_refuse(struct guard_visit *visit, const struct guard_mark *mark,
				      enum close_reason reason, struct span challenge);
/* For a verdict that says nothing of the credentials. */
enum guard_outcome credentials_put_off(struct guard_visit *visit, const struct guard_mark *mark,
				       int verdict);
