/* SPDX-License-Identifier: Apache-2.0
 *
 * keyring_routes: the admin route /keyring, which lists and rotates the gossip secrets. Every
 * member has it. Control thread only.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/admin/admin.h"

/* Must outlive the admin port. *cluster and *view are NULL while the daemon has none. */
struct keyring_routes {
	struct cluster *const *cluster;
	struct view *const *view;
	/* The last secret that was put into use here, until the view shows that revision. */
	uint8_t used;
	uint64_t used_revision;
};

void keyring_add_routes(struct admin *admin, struct keyring_routes *routes);
