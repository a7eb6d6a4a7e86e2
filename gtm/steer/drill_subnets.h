/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_subnets: a client subnet for each region, where a drill places its clients. Any thread.
 */
#pragma once

#include "gtm/steer/steer.h"

enum { SUBNETS_N_NETWORKS = 16 };

/* For each region, an IPv4 /20 in which as many /24s as possible, counted from the first, have that
 * region as their first choice. Its length is 0 if none was found. */
void drill_subnets_find(const struct steer_table *table, size_t name,
			struct prefix ret_subnets[STEER_MAX_REGIONS]);
/* Whether the name has only IPv6 addresses. */
bool drill_subnets_is_ipv6_only(const struct steer_table *table, size_t name);
