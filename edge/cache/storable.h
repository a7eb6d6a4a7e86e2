/* SPDX-License-Identifier: Apache-2.0
 *
 * storable: decides whether a shared cache may store a response (RFC 9111 3). Pure.
 */
#pragma once

#include "edge/cache/freshness.h"

/* The reasons for not storing, for Cache-Status and counters. */
/* clang-format off */
#define STORABLE_VERDICTS(X) \
	X(STORABLE,               "") \
	X(STORABLE_NOT_METHOD,    "method")        /* neither GET nor HEAD */ \
	X(STORABLE_NOT_STATUS,    "status")        /* partial, interim or not understood */ \
	X(STORABLE_NOT_NO_STORE,  "no-store") \
	X(STORABLE_NOT_PRIVATE,   "private") \
	X(STORABLE_NOT_AUTHORIZED, "authorization") /* RFC 9111 3.5 */ \
	X(STORABLE_NOT_VARY,      "vary")          /* Vary: * */ \
	X(STORABLE_NOT_COOKIE,    "set-cookie")    /* RFC 9111 7.3 */ \
	X(STORABLE_NOT_ALLOWED,   "unsaid")        /* nothing allows storing it */ \
	X(STORABLE_NOT_REQUEST,   "request-no-store") /* only the request forbids it (RFC 9111 5.2.1.5) */
/* clang-format on */
enum storable {
#define X(ID, word) ID,
	STORABLE_VERDICTS(X)
#undef X
};
const char *storable_name(enum storable verdict);

/* May the response to a request with credentials be shared (RFC 9111 3.5)? */
bool storable_with_credentials(const struct freshness *fresh);

/* `request` is the request as received, with its Cache-Control; `fresh` describes the response. The
 * store checks the body's size and completeness. */
enum storable storable_check(const struct http_head *request, const struct http_head *response,
			     const struct freshness *fresh);
