/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_stage: GUARD: the exchange before the rules that hold for its route (edge/guard/), and what
 * they say of its response.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* The route is guarded: its rules are asked. Errors: -ENOBUFS. */
int admission_begin(struct exchange *x);
enum exchange_step step_guard(struct exchange *x);
/* Has the rules yet to see the request's body? */
bool admission_is_open(const struct exchange *x);
/* Do they want to be asked again when the body does not fit? */
bool admission_takes_large(const struct exchange *x);
/* The fields that they add. Errors: -ENOBUFS. */
int admission_fields(const struct exchange *x, struct http_head *head);
/* Adds the client's identity, and the GUARD/RULE that refused the request or would have. */
void guard_stage_describe(const struct exchange *x, struct facts *facts);
/* The identity that the client has proved. The route must have guards. */
const struct facts_identity *admission_identity(const struct exchange *x);
/* Of the guards of service and route, each with a NUL; in the arena, .at NULL when that is full. */
struct span admission_names(const struct exchange *x);
