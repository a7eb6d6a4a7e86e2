/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: forwards a request that this region cannot serve to another region's edge
 * (docs/guides/dns/rescue.md). The local guards and cache have run, and the other edge applies the
 * rest of the route (rescue_in.h). The exchange's own fetch is used, so the response is not cached.
 *
 * The two checks before the fetch, and rescue_out_on_stuck(), need rescue to be configured.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"
#include "edge/outcome/outcome_sample.h"

/* Sets x->is_rescued_out if the edge is drained, or such requests fail here. With `may_defer`, it
 * may first look for a fresh cache hit; call it again after a miss. Returns false if the request
 * must be refused, because the region is passive and nothing can take it. */
bool rescue_out_decide(struct exchange *x, bool may_defer);
bool rescue_out_is_deferred(const struct exchange *x);
/* After rescue_out_decide(): it is forwarded, or a trial, because such requests fail here. */
bool rescue_out_is_for_errors(const struct exchange *x);
/* Its kind is being forwarded, and this one stays to show whether that is still needed. */
bool rescue_out_is_trial(const struct exchange *x);
/* The last check before the fetch. It may set x->is_rescued_out. */
void rescue_out_if_excess(struct exchange *x);
/* A cache fill has failed. `untouched`: it was another request's. True: forward it. */
bool rescue_out_if_failed(struct exchange *x, enum close_reason reason, bool untouched);
/* Implements fetch_events.on_stuck. */
bool rescue_out_on_stuck(struct exchange *x, enum close_reason reason, bool untouched,
			 struct fetch_fallback *ret_detour);

/* For repeat.h. The first attempt has answered with `status`, or is late (0). True:
 * x->is_rescued_out is set, and a fetch must follow. `has_budget`: the caller limits failed repeats
 * itself. */
bool rescue_out_repeat(struct exchange *x, unsigned status, bool has_budget);
/* The response has begun, and the request for a further part of it has failed like this. */
bool rescue_out_may_repeat_part(const struct exchange *x, enum close_reason reason);
bool rescue_out_awaits_repeat(const struct exchange *x);
/* Ends a repeat that is of no use. `result` counts unless it has ended already. */
void rescue_out_give_up(struct exchange *x, enum outcome_repeat result);
/* After that: the first attempt goes on, which may itself have been forwarded. */
void rescue_out_resume_first(struct exchange *x);
bool rescue_out_does_better(const struct exchange *x); /* its kind, in another region */

/* For fetch_setup.detour. */
const struct fetch_fallback *rescue_out_detour(const struct exchange *x);
/* If no other region could help, the local origins' failure replaces the fetch's last one. */
enum close_reason rescue_out_failure_reason(const struct exchange *x, enum close_reason reason);

int rescue_out_on_head(struct exchange *x, const struct http_head *head);
void rescue_out_describe(const struct exchange *x, struct request_info *info);
void rescue_out_count(struct exchange *x);
