/* SPDX-License-Identifier: Apache-2.0
 *
 * condition_checks: conditions of routes and access rules that cannot match what they seem to. Such
 * a mistake is an error where it would admit requests, and otherwise a warning. A stored revision
 * loads without the condition, and the rule then admits nothing.
 *
 * Call these after the other checks of the route or rule have passed.
 */
#pragma once

#include "core/conf/conf.h"
#include "edge/route/route_lookup.h"

void route_conditions_check(struct conf *conf, struct route_conf *route);
void access_conditions_check(struct conf *conf, struct access_conf *access);
