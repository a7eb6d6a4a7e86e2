/* SPDX-License-Identifier: Apache-2.0
 *
 * query_stats: query counters by zone, query type and chosen region. One instance per worker.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "gtm/steer/steer.h"

struct tally;

/* For the zones and regions of one configuration, whose names are copied. Errors: -ENOMEM. */
int tally_new(const struct zone_set *zones, const struct steer_conf *steer,
	      struct tally **ret_tally);
void tally_free(struct tally *tally); /* NULL is fine; the totals keep its counts */

/* `zone` is NULL for a name outside all zones. */
void tally_answer(struct tally *tally, const struct zone *zone, uint16_t type, unsigned rcode);
/* `region` as in struct steer_answer. */
void tally_region(struct tally *tally, int region);
