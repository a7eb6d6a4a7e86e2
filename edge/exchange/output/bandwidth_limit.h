/* SPDX-License-Identifier: Apache-2.0
 *
 * bandwidth_limit: a response's body that leaves more slowly than the client would take it, because
 * a guard limits its bandwidth. What may not leave yet stays with its source, as if the client had
 * no room.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* From now on the body is slowed down by all of these. Errors: -ENOBUFS. */
int pace_begin(struct exchange *x, struct guard_pace *paces);
int bandwidth_limit_on_head(struct exchange *x, const struct http_head *head);
