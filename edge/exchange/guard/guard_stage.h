/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_stage: GUARD: the exchange before the rules that hold for its route (edge/guard/), and what
 * they say of its response.
 */
#pragma once

#include "edge/exchange/machine/api.h"

struct admission;

/* The route is guarded: its rules are asked. Errors: -ENOBUFS. */
int admission_begin(struct exchange *x);
enum exchange_step step_guard(struct exchange *x);
/* Has the rules yet to see the request's body? */
bool admission_is_open(const struct exchange *x);
/* Do they want to be asked again when the body does not fit? */
bool admission_takes_large(const struct exchange *x);
/* The fields that they add. Errors: -ENOBUFS. */
int admission_fields(const struct exchange *x, struct http_head *head);
/* GUARD/RULE that refused, or would have; NULL: none. */
const char *admission_mark(const struct exchange *x);
/* Another answer was found while rules were asked: what they say comes too late. */
void admission_cancel(struct exchange *x);
/* Who the client has proved to be; NULL: nothing guards the route. */
const struct facts_identity *admission_identity(const struct exchange *x);
/* The exchange ends. */
void admission_leave(struct exchange *x);
/* Of the guards of service and route, each with a NUL; in the arena, .at NULL when that is full. */
struct span admission_names(const struct exchange *x);
