/* SPDX-License-Identifier: Apache-2.0
 *
 * redirect_respond: the `respond` and `redirect` actions, the HTTPS and trailing-slash redirects,
 * ACME challenges and Max-Forwards. A function that returns bool returns true if it has responded.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* Answers a known ACME HTTP-01 challenge, regardless of services, routes and guards. */
bool reply_to_challenge(struct exchange *x);
/* Redirects a plain HTTP request to a service with `https_only`. */
bool reply_by_https(struct exchange *x);
/* Redirects a request without a route whose path lacks only the last slash of a prefix that proxies
 * or serves files. */
bool reply_with_slash(struct exchange *x);
/* Responds if Max-Forwards is 0 or invalid (RFC 9110 7.6.2). */
bool reply_as_last(struct exchange *x);
enum exchange_step reply_text(struct exchange *x);
enum exchange_step reply_elsewhere(struct exchange *x);
