/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_attachment: the start of the data that zone_attach() takes, and the reasons not to serve
 * a zone. Any thread.
 */
#pragma once

#include "core/base/obj.h"
#include "gtm/zone/zone.h"

struct zone_attachment {
	struct snapshot snapshot;
	_Atomic bool is_withheld; /* the zone is signed with keys that resolvers may reject */
};

/* Whether the zone lacks dynamic records of other GTMs. With a gap, it is not transferred. */
enum zone_gap {
	ZONE_GAP_NONE = 0,
	ZONE_GAP_POSSIBLE, /* negative and wildcard answers become SERVFAIL */
	ZONE_GAP_LIKELY,   /* the zone is unavailable */
};
enum zone_gap zone_gap(const struct zone *zone);
/* Also while the zone is served. Later versions do not inherit the mark. */
void zone_set_mark_gap(struct zone_set *set, size_t i, enum zone_gap gap);

/* True if the zone is absent, withheld or incomplete: queries get SERVFAIL, and transfers are
 * refused. */
bool zone_is_unavailable(const struct zone *zone);
