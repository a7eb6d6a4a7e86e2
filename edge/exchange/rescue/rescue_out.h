/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: a request that cannot be served here goes to an edge that can
 * (docs/guides/dns/rescue.md). It has passed our guards and our cache; all else that a route does
 * is done there (rescue_in.h). It is the exchange's own fetch that goes there, so nothing of the
 * response is stored.
 *
 * All but carry_is_away() and carry_if_failed() is for a world with havens.
 */
#pragma once

#include "edge/exchange/machine/api.h"

/* Before the fetch, each with its cause. carry_is_away() says whether it begins with the detour. */
void carry_if_drained(struct exchange *x);
void carry_if_failing(struct exchange *x);
void carry_if_excess(struct exchange *x);
/* The cache's fetch has failed. `untouched`: it was another request's. True: it is away. */
bool carry_if_failed(struct exchange *x, enum close_reason reason, bool untouched);
/* As fetch_events.on_stuck. */
bool carry_on(struct exchange *x, enum close_reason reason, bool untouched,
	      struct fetch_detour *ret_detour);

/* For fetch_setup.detour. */
const struct fetch_detour *rescue_out_detour(const struct exchange *x);
/* If no other region could help, the local origins' failure replaces the fetch's last one. */
enum close_reason rescue_out_failure_reason(const struct exchange *x, enum close_reason reason);

int rescue_out_on_head(struct exchange *x, const struct http_head *head);
void carry_facts(const struct exchange *x, struct facts *facts);
void carry_count(const struct exchange *x);
