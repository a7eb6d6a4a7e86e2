/* SPDX-License-Identifier: Apache-2.0
 *
 * target_snapshot: the rescue targets and the evicted members, as a snapshot that the control
 * thread publishes to the workers. It is independent of the configuration.
 */
#pragma once

#include "cluster/records/rescue_routes.h"

enum { CHART_MAX_EDGES = 16 }; /* per region; each worker connects to each */

struct chart_source {
	struct span ways; /* packed; empty: none are known */
	struct span evicted;
	bool is_drained; /* this edge */
};

struct chart {
	struct snapshot snapshot;
	struct arena arena; /* holds all the data */
	struct chart_source source;
	struct ways ways; /* without this edge and evicted edges */
};

/* Copies the source. The caller owns one reference. Returns NULL without memory. */
struct chart *chart_new(const struct chart_source *source, const struct member_id *self,
			const char *region);
static inline void chart_unref(struct chart *chart)
{
	if (chart)
		snapshot_unref(&chart->snapshot);
}
bool chart_is_of(const struct chart *chart, const struct chart_source *source);
/* Both functions return NULL if there is no match. */
const struct rescue_row *chart_row(const struct chart *chart, const char *service);
const struct ways_region *chart_region(const struct chart *chart, const char *name);
