/* SPDX-License-Identifier: Apache-2.0
 *
 * compress: a body that is compressed on its way to the client, for send.c alone.
 *
 * What is compressed waits a moment for more, so that a few large pieces leave and not many small
 * ones; a source that pauses holds nothing back for longer. Of compressed bytes a block at most
 * waits here; when the client takes no more, the source waits.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* Compresses the response if the route, the response and the client allow it. Another region's edge
 * has already done so for a rescued request. Errors: -ENOBUFS. */
int send_coded_head(struct exchange *x, struct http_head *head);
