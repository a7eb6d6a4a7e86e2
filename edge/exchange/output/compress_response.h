/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_response: compresses a response body on its way to the client.
 *
 * Output is delayed briefly so that it leaves in large chunks, and is flushed if the source pauses.
 * At most one block of output waits here. When the client is slow, the source waits.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Compresses the response if the route, the response and the client allow it. Another region's edge
 * has already done so for a rescued request. Errors: -ENOBUFS. */
int compress_on_head(struct exchange *x, struct http_head *head);
