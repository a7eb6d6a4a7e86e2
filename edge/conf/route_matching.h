/* SPDX-License-Identifier: Apache-2.0
 *
 * route_matching: checks for `route_order`, `normalize_paths` and conditions on variables.
 */
#pragma once

#include "edge/conf/conf_priv.h"

extern const struct conf_section match_variables_section;

/* Copies the service's `route_order` to the route, and derives the path that `normalize_paths`
 * compares. Call it after the path has been checked. */
void route_matching_derive(struct conf *conf, const struct service_conf *service,
			   struct route_conf *route);

enum match_phase { MATCH_WHILE_ROUTING, MATCH_IN_GUARD };
void match_variables_check(struct conf *conf, const struct match_value_conf *values, size_t n,
			   enum match_phase phase);
