/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: what a slow client has no room for waits here, up to a limit, so that the origin
 * can say all and serve others. The worker's thread.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* When the response's head was sent and the route wants it. Without memory nothing is held. */
void hold_begin(struct exchange *x);
/* As exchange_send_body(), for an origin's body. Errors: the same. */
int hold_send(struct exchange *x, struct chain *body, bool end);
/* The client has room again. Errors: the same. */
int hold_push(struct exchange *x);
void hold_end(struct exchange *x); /* none is fine */
