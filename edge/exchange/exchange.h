/* SPDX-License-Identifier: Apache-2.0
 *
 * exchange: one request and its response, for every HTTP version. An exchange starts with a
 * complete request head. It routes the request, selects the source of the response and moves both
 * bodies, which do not wait for each other.
 *
 * docs/internals/fsm/exchange.dot shows the states, and edge/exchange/state_machine/api.h is the
 * interface for features. Everything runs on the worker's thread.
 */
#pragma once

#include "edge/fetch/worker_context.h"
#include "edge/http/alt_svc.h"

/* Where requests come from. */
struct exchange_source {
	struct worker_context *ctx;
	struct span listener; /* its name, borrowed from ctx->config; empty: it is not in there */
	struct alt_svc alt_svc;
	int64_t max_age_ms;    /* of a connection; 0: no limit */
	uint32_t max_requests; /* likewise */
};

/* Implements exchange_factory.begin for a struct exchange_source. It sends no response yet. */
void *exchange_begin(void *source, struct responder *responder, struct http_head *head,
		     enum close_reason protocol_error, struct arena *arena,
		     const struct request_events **ret_events);
