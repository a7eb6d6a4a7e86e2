/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the records of cache owners and of geofences, as another member sends them.
 */
#include "cluster/records/geofence_record.h"
#include "cluster/records/owner_record.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span bytes = span_of(data, size), left = bytes;
	struct view_member gtm = { .roles = ROLE_GTM,
				   .version = "",
				   .records[RECORD_GEOFENCES] = bytes };
	const struct view view = { .members = &gtm, .n_members = 1 };
	struct owner_region region;
	struct buf copy;

	while (owner_record_next(&left, &region)) {
		MUST(owner_region_edges(&region, "web") >> (region.n_edges - 1) <= 1);
		for (size_t i = 0; i < region.n_edges; i++)
			MUST(strlen(region.edge_names[i]) < VIEW_NAME_MAX);
	}
	MUST(geofences_allow(bytes, "web", "a", "b") == geofences_allow(bytes, "web", "b", "a"));
	MUST(geofences_are_known(bytes) >= geofences_allow_host(bytes, "web", bytes, "a", "b"));
	buf_init(&copy, GEOFENCES_BUF_BYTES);
	geofences_from_view(&view, SPAN_NONE, &copy);
	MUST(geofences_are_known(bytes) || !geofences_allow(buf_span(&copy), "web", "a", "b"));
	buf_fini(&copy);
	return 0;
}
