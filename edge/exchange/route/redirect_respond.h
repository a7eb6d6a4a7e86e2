/* SPDX-License-Identifier: Apache-2.0
 *
 * local_reply: what is said without asking anybody: a route's text, or where to ask instead; and
 * what the last hop of a request says.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* An authority asks for a challenge that we know: true, it has its answer. No route or guard has a
 * say, and the host need not be a service's. */
bool reply_to_challenge(struct exchange *x);
/* The service is for https, and the client came by http: true, it is told so. */
bool reply_by_https(struct exchange *x);
/* For a request without a route. True: its path lacks only the last slash of a prefix that proxies
 * or serves files, and the client is redirected there. */
bool reply_with_slash(struct exchange *x);
/* Max-Forwards ends here, or is none (RFC 9110 7.6.2): true, the client is told so. */
bool reply_as_last(struct exchange *x);
enum exchange_step reply_text(struct exchange *x);
enum exchange_step reply_elsewhere(struct exchange *x);
