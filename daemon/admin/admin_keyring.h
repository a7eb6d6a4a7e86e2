/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_keyring: what operators read and change of the cluster's keys, on the admin port of every
 * member. The control thread's.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/admin/admin.h"

/* Of the program, which may have neither yet, or any more: NULL. Both live as long as the admin. */
struct keyring_pages {
	struct cluster *const *cluster;
	struct view *const *view;
	/* What was taken into use last, for a while more than the view knows of. */
	uint8_t used;
	uint64_t used_revision;
};

/* /keyring and /evictions. Errors: -ENOMEM. */
int keyring_pages_open(struct admin *admin, struct keyring_pages *pages);
