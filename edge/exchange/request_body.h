/* SPDX-License-Identifier: Apache-2.0
 *
 * request_body: receives a client's request body. It enforces `max_body`, buffers the body if the
 * route or a guard needs that, and otherwise streams it to the fetch. Only exchange.c calls it.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Sets the limit on the request body. Returns false if Content-Length already exceeds it. */
bool check_body_limit(struct exchange *x);
/* The BUFFER stage. */
enum exchange_step step_buffer(struct exchange *x);
/* Members of struct request_events. */
void on_request_body(void *arg, struct chain *body, bool end);
void on_request_trailers(void *arg, const struct http_head *trailers);
