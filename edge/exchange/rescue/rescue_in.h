/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_in: a request that another edge has brought (rescue_out.h). It is served as if its client
 * had come here, but for the guards that it has passed there, and mirrors. It goes no further: what
 * cannot be served is declined, by a response with the field Meridian-Rescue, and the other edge
 * goes on.
 */
#pragma once

#include "edge/exchange/machine/api.h"
#include "edge/rescue/rescue_header.h"

/* Finds client and service, and puts the client's connection in the place of the edge's.
 * REASON_DONE: it is served. */
enum close_reason guest_arrive(struct exchange *x);
/* The last that is done to the response's head. Errors: -ENOBUFS. */
int guest_head_finish(const struct exchange *x, struct http_head *head);
void guest_count(const struct exchange *x);
void rescue_in_describe(const struct exchange *x, struct facts *facts);
