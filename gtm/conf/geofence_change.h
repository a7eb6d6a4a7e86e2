/* SPDX-License-Identifier: Apache-2.0
 *
 * geofence_change: finds the names to which a reload gives other geofences, so that their last
 * known addresses may lie outside them. A name has its own geofences, and those of the steered
 * names that its ALIAS or its host names lead to, in any zone. One thread at a time.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct geofence_digests {
	const struct gtm_conf *gtm;
	const struct zone_set *zones;
	struct geofence_digest *known; /* owned; by steered name */
};

struct geofence_change {
	struct geofence_digests before, now;
};

/* Borrows both configurations; all zones must be loaded. Call geofence_change_fini() even after an
 * error. Errors: -ENOMEM. */
int geofence_change_init(struct geofence_change *change, const struct gtm_config *config,
			 const struct gtm_config_served *served);
void geofence_change_fini(struct geofence_change *change);
/* True if the name has geofences, and had other ones or none. `name` is in wire form. */
bool geofence_change_affects(const struct geofence_change *change, struct span name);
