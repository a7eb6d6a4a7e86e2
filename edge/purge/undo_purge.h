/* SPDX-License-Identifier: Apache-2.0
 *
 * undo_purge: after a rollback or an undo, purges the services that may have cached wrong responses
 * under the undone revision. Control thread.
 */
#pragma once

#include "edge/purge/cluster_purge.h"

/* Call after the workers were sent the restored configuration. Errors are logged. */
void undo_purge(const struct edge_env *env, struct upgrade_link *link,
		struct cluster_purge *cluster, const struct edge_config *undone);
