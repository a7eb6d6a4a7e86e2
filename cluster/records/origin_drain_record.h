/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_drain_record: the origin drains that apply to a whole region (RECORD_ORIGIN_DRAINS), for
 * edges that join later. An edge publishes those of its region, and a GTM those of all regions, so
 * that they outlive the edges. Any thread.
 *
 * A list of drains is a JSON array of {"region", "pool", "server", "at_us", "until_s",
 * "shared_with", "who", "reason"}. For each origin, the highest "at_us" wins. An ended drain stays
 * listed for a week, so that an edge that was down does not bring it back. An entry without a
 * region is one edge's own, and is not published.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"

enum { ORIGIN_DRAIN_UNDRAINED_S = 1 }; /* the "until_s" after an undrain */

bool origin_drain_has_ended(const json_t *drain, int64_t now_s);
/* Whether the drain ended so long ago that the list drops it. */
bool origin_drain_is_obsolete(const json_t *drain, int64_t now_s);
/* Adopts the record's newer entries of `region`; NULL: of all regions. True: `drains` changed. */
bool origin_drains_merge(json_t *drains, struct span record, const char *region, int64_t now_s);
/* The same for the records of all members. An edge is trusted only for its own region. */
bool origin_drains_gather(json_t *drains, const struct view *view, const char *region,
			  int64_t now_s);
/* Fills an empty buffer of GOSSIP_RECORD_MAX_BYTES, newest first. If not all fit, ended drains are
 * left out first. True: it differs from what the view has as this member's record. */
bool origin_drains_pack(const json_t *drains, const struct view *view, int64_t now_s,
			struct buf *record);
