/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: what a slow client has no room for waits here, up to a limit, so that the origin
 * can say all and serve others. The worker's thread.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* Buffers the body if the route sets a size for that. Without memory it does not. Returns 0. */
int hold_begin(struct exchange *x, const struct http_head *head);
