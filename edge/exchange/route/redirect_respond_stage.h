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
bool redirect_needs_https(const struct service *service, bool is_secure,
			  struct span path); /* pure */
/* With a status that keeps the request's method. */
void redirect_permanently(struct exchange *x, struct span target);
/* Responds if Max-Forwards is 0 or invalid (RFC 9110 7.6.2). */
bool respond_as_last_hop(struct exchange *x);
enum exchange_step respond_by_route(struct exchange *x);
enum exchange_step redirect_by_route(struct exchange *x);
