/* SPDX-License-Identifier: Apache-2.0
 *
 * rate_bandwidth_limits: what the control thread needs of a guard's limits.
 */
#pragma once

#include "cluster/limits/limit_buckets.h"
#include "edge/guard/rule.h"

/* Borrowed from the rule. NULL unless it is a limit with `scope: cluster`. */
const struct cluster_limit *limit_rule_shared(struct guard_rule *rule);
