/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_backup: the routes from which `meridianctl backup` reads a GTM's state. Control thread.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/replica/replica.h"

/* Borrowed, like the struct itself, until the replicas are freed. */
struct backup_routes {
	const struct daemon *daemon;
	struct replica_set *replicas;
};

void admin_backup_add_routes(struct admin *admin, struct backup_routes *routes);
