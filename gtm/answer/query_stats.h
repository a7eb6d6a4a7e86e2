/* SPDX-License-Identifier: Apache-2.0
 *
 * query_stats: what a worker counts by zone, by type, and by the region that was chosen. One
 * thread's own.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "gtm/steer/steer.h"

struct tally;

/* For the zones and regions of one configuration, whose names are copied. Errors: -ENOMEM. */
int tally_new(const struct zone_set *zones, const struct steer_conf *steer,
	      struct tally **ret_tally);
void tally_free(struct tally *tally); /* NULL is fine; what was counted stays in the sums */

/* `zone` NULL: none of ours. */
void tally_answer(struct tally *tally, const struct zone *zone, uint16_t type, unsigned rcode);
/* As steer_answer has it. */
void tally_region(struct tally *tally, int region);
