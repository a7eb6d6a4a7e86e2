/* SPDX-License-Identifier: Apache-2.0
 *
 * mirror: sends a copy of a request to another pool and discards the response (traffic shadowing).
 *
 * The copy is sent by a deferred task once the request is complete, and outlives the exchange. It
 * is dropped if it could delay other requests: its body exceeds the route's limit, too many copies
 * are in flight, or memory is scarce. Everything runs on the worker's thread.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Per worker. Further requests are not copied. */
enum { MIRROR_MAX_OPEN = 1024 };

/* Sets x->mirror if the route mirrors and the request is sampled. x->pool must be set. */
void mirror_begin(struct exchange *x);
/* Copies request body bytes. `at` is the number of bytes that the exchange has consumed so far. */
void mirror_body(struct exchange *x, const struct chain *body, uint64_t at, bool end);
/* Ends all copies when the worker stops. */
void mirror_stop_all(struct worker_context *ctx);
