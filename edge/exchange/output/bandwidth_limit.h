/* SPDX-License-Identifier: Apache-2.0
 *
 * bandwidth_limit: a response's body that leaves more slowly than the client would take it, because
 * a guard limits its bandwidth. What may not leave yet stays with its source, as if the client had
 * no room.
 */
#pragma once

#include "edge/exchange/machine/api.h"

struct pace;

/* From now on the body is slowed down by all of these. Errors: -ENOBUFS. */
int pace_begin(struct exchange *x, struct guard_pace *paces);
/* As responder_ops.send_body, which it is without a pace; exchange_pump() when more may leave. */
int pace_send(struct exchange *x, struct chain *body, bool end);
void pace_end(struct exchange *x); /* without a pace is fine */
