/* SPDX-License-Identifier: Apache-2.0
 *
 * bandwidth_limit: slows a response body down to a guard's bandwidth limit. Bytes that may not be
 * sent yet stay with their source, as for a slow client.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Applies every limit in the list to the response body. Errors: -ENOBUFS. */
int bandwidth_limit_begin(struct exchange *x, struct guard_throttle *limits);
int bandwidth_limit_on_head(struct exchange *x, const struct http_head *head);
