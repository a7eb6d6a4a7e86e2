/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering_sample: decides whether a sampled request succeeded, failed or stalled. It is the
 * one definition of a failed request, for steering by error rate and for rollouts
 * (docs/guides/dns/error-steering.md). The exchange reports each of these events; all are cheap for
 * a request that is not sampled.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* The request waits for an origin of this region. It may be called more than once. */
void outcome_on_origin(struct exchange *x);
/* This region's origins have failed the request, which rescue is about to forward. */
void outcome_on_origin_failure(struct exchange *x);
/* stale-if-error hides the origin's failure. Only rollouts count that as a failure. */
void outcome_on_stale_if_error(struct exchange *x);
/* The request's body has arrived in full. */
void outcome_on_request_end(struct exchange *x);
/* The client has closed its side of the connection. */
void outcome_on_client_close(struct exchange *x);
/* The response head is about to be sent. Returns 0. */
int outcome_on_head(struct exchange *x, const struct http_head *head);
void outcome_on_trailers(struct exchange *x, const struct http_head *trailers);
void outcome_on_finish(struct exchange *x);
/* Needs x->outcome. Returns the key of the URL's body time in struct path_times, and the time since
 * the request was complete. */
uint32_t outcome_get_times(const struct exchange *x, uint32_t *ret_waited_ms);
