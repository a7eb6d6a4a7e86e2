/* SPDX-License-Identifier: Apache-2.0
 *
 * region_latency: distance alone is a poor estimate, because cables do not follow great circles.
 * An edge's report counts only for paths that start in the region of its certificate.
 */
#include "gtm/proximity/region_latency.h"

#include "cluster/records/region_rtt_record.h"
#include "core/base/obj.h"

_Static_assert((int)REGION_RTTS_MAX >= (int)PROX_MAX_REGIONS, "a record has room for all regions");

/* A lower RTT is mostly scheduling delay, so the distance orders such regions better. */
enum { LEAST_PATH_MS = 5 };

static void add_reported_rtts(struct region_latency *latency, const struct geo_baseline *baseline,
			      const struct view_member *edge)
{
	uint8_t from = baseline_region(baseline, span_str(edge->region));
	struct region_rtts rtts;

	region_rtts_unpack(edge->records[RECORD_REGION_RTTS], &rtts);
	for (size_t i = 0; from != NO_REGION && i < rtts.n; i++) {
		uint8_t to = baseline_region(baseline, rtts.rows[i].region);

		if (to != NO_REGION && rtts.rows[i].ms < latency->ms[from][to])
			latency->ms[from][to] = latency->ms[to][from] = rtts.rows[i].ms;
	}
}

static void complete_latency_row(struct region_latency *latency,
				 const struct geo_baseline *baseline, size_t from)
{
	double lengths[PROX_MAX_REGIONS] = { 0 };
	uint16_t *ms = latency->ms[from];

	ms[from] = 0;
	for (size_t to = 0; to < latency->n_regions; to++) {
		if ((ms[to] == UINT16_MAX || ms[to] < LEAST_PATH_MS) && baseline->km[from][to] >= 0)
			ms[to] = (uint16_t)((double)baseline->km[from][to] * USUAL_MS_PER_KM);
		lengths[to] = ms[to];
	}
	place_order(lengths, latency->n_regions, latency->neighbours[from]);
}

void region_latency_init(struct region_latency *latency, const struct geo_baseline *baseline,
			 const struct view *view)
{
	latency->n_regions = baseline->n_regions;
	memset(latency->ms, 0xff, sizeof(latency->ms));
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_live(member->state) && member->records[RECORD_REGION_RTTS].len)
			add_reported_rtts(latency, baseline, member);
	}
	for (size_t i = 0; i < latency->n_regions; i++)
		complete_latency_row(latency, baseline, i);
}
