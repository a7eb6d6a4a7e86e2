/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_stage: runs a route's guards (edge/guard/) on the request, and adds their headers to the
 * response.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* For a route with guards. Errors: -ENOBUFS. */
int admission_begin(struct exchange *x);
enum exchange_step step_guard(struct exchange *x);
/* Do the guards still have to decide, for example on the request body? */
bool admission_is_open(const struct exchange *x);
/* Do they accept a body that does not fit into the buffer? */
bool admission_takes_large(const struct exchange *x);
/* Errors: -ENOBUFS. */
int admission_fields(const struct exchange *x, struct http_head *head);
/* Adds the client's identity, and the GUARD/RULE that refused the request or would have. */
void guard_stage_describe(const struct exchange *x, struct facts *facts);
/* The identity that the client has proved. The route must have guards. */
const struct facts_identity *admission_identity(const struct exchange *x);
/* The names of all its guards, each ending in NUL; .at is NULL if the arena is full. */
struct span admission_names(const struct exchange *x);
