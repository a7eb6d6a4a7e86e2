/* SPDX-License-Identifier: Apache-2.0
 *
 * last_write: read-your-writes. The client's edge adds a token to the response to a write, and
 * takes it out of later requests, so that no origin, cache or other edge gets it.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Sets x->reads_primary_until. Only for a service with `primary`. Errors: -ENOBUFS. */
int last_write_take(struct exchange *x);
/* Errors: -ENOBUFS. */
int last_write_on_head(struct exchange *x, struct http_head *head);
