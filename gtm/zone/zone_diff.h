/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_diff: what one version of a zone has that another has not, record by record, for secondaries
 * that have the old one (RFC 1995). Counted references; any thread reads.
 */
#pragma once

#include "core/base/buf.h"
#include "gtm/zone/zone.h"

struct zone_diff {
	_Atomic uint32_t n_refs;
	uint32_t from, to;         /* serials */
	struct buf removed, added; /* packed records, without the SOA; the old SOA comes first in
				    * `removed`, the new one in `added` */
};

/* One reference, the caller's. Errors: -ENOMEM, -E2BIG (more than max_bytes). */
int zone_diff_new(const struct zone *old_zone, const struct zone *new_zone, size_t max_bytes,
		  struct zone_diff **ret_diff);
struct zone_diff *zone_diff_ref(struct zone_diff *diff);
void zone_diff_unref(struct zone_diff *diff); /* NULL is fine */

struct packed_record {
	struct span labels; /* in front of the zone's name */
	uint16_t type;
	uint32_t ttl_s;
	struct span rdata;
};
/* Takes the next from the front of `packed`. False: there is none. */
bool packed_record_next(struct span *packed, struct packed_record *ret_record);
