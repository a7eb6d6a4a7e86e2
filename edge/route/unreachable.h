/* SPDX-License-Identifier: Apache-2.0
 *
 * unreachable: routes that no request can ever reach, as far as that can be proved: for who checks
 * a configuration.
 */
#pragma once

#include "edge/route/route.h"

enum route_shadow {
	ROUTE_SHADOW_COVERED,       /* another takes all that it would, and is asked before */
	ROUTE_SHADOW_CONTRADICTION, /* its conditions exclude each other */
	ROUTE_SHADOW_NO_PATH,       /* no path fits its expression */
};

/* Told of each: `place` is in the route's configuration; `by` the other (ROUTE_SHADOW_COVERED). */
typedef void (*route_shadow_fn)(void *arg, enum route_shadow shadow, const void *place,
				const struct route *by);
/* Where its path stands in its configuration. */
const void *route_place(const struct route *route);
void route_shadows_find(const struct route_table *table, struct regex_scratch *scratch,
			route_shadow_fn on_shadow, void *arg);
