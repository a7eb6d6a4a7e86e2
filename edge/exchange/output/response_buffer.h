/* SPDX-License-Identifier: Apache-2.0
 *
 * response_buffer: buffers a response for a slow client, up to a limit, to free the origin.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Buffers the body if the route sets a size for that. Without memory it does not. Returns 0. */
int response_buffer_on_head(struct exchange *x, const struct http_head *head);
