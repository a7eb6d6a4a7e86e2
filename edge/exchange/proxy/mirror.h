/* SPDX-License-Identifier: Apache-2.0
 *
 * mirror: a copy of a request for another pool, whose answer nobody hears: a new version sees what
 * the old one is asked, and cannot do any harm.
 *
 * A copy lives by itself. It is sent when the request is whole, in a turn of its own, and outlives
 * the exchange. What could make others wait ends it: a body over the route's bound, too many copies
 * under way, memory that gets short. On the thread of its worker.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* Of one worker; what would be more is not copied. */
enum { MIRROR_MAX_OPEN = 1024 };

/* Makes x->mirror, if the route says so and chance does. The exchange has a pool. */
void mirror_begin(struct exchange *x);
/* Request body on its way: `at` is how many of its bytes the exchange has taken before these. */
void mirror_body(struct exchange *x, const struct chain *body, uint64_t at, bool end);
/* Ends all: for exchange_env_fini(). */
void mirror_stop_all(struct exchange_env *env);
