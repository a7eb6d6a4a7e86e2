/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_records: the admin routes /records, /zones, and those below it. Control thread.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/control/alias_endpoint_targets.h"
#include "gtm/control/delegation_watch.h"
#include "gtm/replica/replica.h"
#include "gtm/xfr/secondary_zone_refresh.h"
#include "gtm/xfr/zone_set_batch.h"

/* Borrowed, like the struct itself, until the replicas are freed. */
struct record_routes {
	const struct daemon *daemon;
	struct zone_changes *changes;
	struct zone_refresh *secondary;
	struct delegation_watch *delegations;
	struct gtm_targets *targets;
	/* These point to the program's variables. Freeing the replicas ends the waiting requests,
	 * which then find NULL. */
	struct gtm_config *const *config;
	struct replica_set *const *replicas;
};

/* Errors: those of admin_route_add(). */
void gtm_records_add_routes(struct admin *admin, struct record_routes *routes);
