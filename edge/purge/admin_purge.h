/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_purge: the admin route /purge. Control thread.
 */
#pragma once

#include "edge/purge/purge_queue.h"

struct admin_purge {
	const struct edge_env *env;
	struct purge_queue *queue;
};

void admin_purge_add_route(struct admin_purge *route); /* borrows `route` */
