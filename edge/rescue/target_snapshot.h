/* SPDX-License-Identifier: Apache-2.0
 *
 * target_snapshot: where this edge can take requests, and whom it believes no more, at one moment:
 * the snapshot that the control thread hands to the workers. It knows nothing of the configuration.
 */
#pragma once

#include "cluster/records/rescue_routes.h"

enum { CHART_MAX_EDGES = 16 }; /* of one region: each worker keeps a connection to each */

/* What one is made of. */
struct chart_source {
	struct span ways; /* packed; empty: none are known */
	struct span evicted;
	bool is_drained; /* this edge */
};

struct chart {
	struct snapshot snapshot;
	struct arena arena; /* of all that is in it */
	struct chart_source source;
	struct ways ways; /* without ourselves and the evicted */
};

/* All is copied. One reference, the caller's; NULL without memory. */
struct chart *chart_new(const struct chart_source *source, const struct member_id *self,
			const char *region);
static inline void chart_unref(struct chart *chart)
{
	if (chart)
		snapshot_unref(&chart->snapshot);
}
bool chart_is_of(const struct chart *chart, const struct chart_source *source);
/* Both: NULL: it has none. */
const struct rescue_row *chart_row(const struct chart *chart, const char *service);
const struct ways_region *chart_region(const struct chart *chart, const char *name);
