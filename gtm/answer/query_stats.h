/* SPDX-License-Identifier: Apache-2.0
 *
 * query_stats: query counters by zone, query type and chosen region. One instance per worker.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "gtm/steer/steer.h"

struct query_stats;

/* For the zones and regions of one configuration, whose names are copied. Errors: -ENOMEM. */
int query_stats_new(const struct zone_set *zones, const struct steer_conf *steer,
		    struct query_stats **ret_stats);
void query_stats_free(struct query_stats *stats); /* NULL is fine; the totals keep its counts */

/* `region` as in struct steer_answer. */
void query_stats_region(struct query_stats *stats, int region);
