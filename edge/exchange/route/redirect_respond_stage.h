/* SPDX-License-Identifier: Apache-2.0
 *
 * redirect_respond_stage: the `respond` and `redirect` actions, the HTTPS and trailing-slash
 * redirects, and Max-Forwards. A function that returns bool returns true if it has responded.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

enum { MOVED_PERMANENTLY = 301, PERMANENT_REDIRECT = 308 /* keeps method and body */ };

/* Redirects a plain HTTP request to a service with `https_only`. */
bool redirect_to_https(struct exchange *x);
/* Redirects a request without a route whose path lacks only the last slash of a prefix that proxies
 * or serves files. */
bool redirect_add_slash(struct exchange *x);
/* Responds if Max-Forwards is 0 or invalid (RFC 9110 7.6.2). */
bool respond_as_last_hop(struct exchange *x);
enum exchange_step respond_by_route(struct exchange *x);
enum exchange_step redirect_by_route(struct exchange *x);
