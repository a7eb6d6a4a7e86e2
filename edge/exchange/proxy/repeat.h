/* SPDX-License-Identifier: Apache-2.0
 *
 * repeat: sends a safe request to another region while it holds on to the first attempt, which has
 * answered with an error or is late. The client gets the first attempt's response unless the other
 * region has a better one. An attempt that has ended without a response goes on through
 * rescue_out.h, and only its time is limited here. All functions need rescue to be configured.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* x->fetch has just begun, as a trial. It is repeated if it is late. */
void repeat_watch_trial(struct exchange *x);
/* x->fetch goes to another region. If that is a repeat after a failure, its time is limited. */
void repeat_watch(struct exchange *x);
/* The request has stalled. It is repeated if its kind is known to do better elsewhere. */
void repeat_on_stall(struct exchange *x);
/* x->fetch has failed, and a stale copy or the primary takes over. This one also works without
 * rescue. */
void repeat_cancel(struct exchange *x);

/* x->fetch has answered with `head`. True: it is set aside, and a repeat has begun, which can end
 * the exchange. `has_budget` is as for rescue_out_repeat(). */
bool repeat_error(struct exchange *x, struct http_head *head, bool end, bool has_budget);

/* Both are events of x->fetch. True: the relay must ignore it. They can end the exchange. */
bool repeat_on_head(struct exchange *x, struct http_head *head, bool end);
bool repeat_on_failure(struct exchange *x);
