/* SPDX-License-Identifier: Apache-2.0
 *
 * undo_purge: after a rollback or an undo, purges the services that may have cached wrong responses
 * under the undone revision. Control thread.
 */
#pragma once

#include "edge/conf/compiled.h"

/* Call after the workers were sent `restored`. Errors are logged. */
void undo_purge(const struct edge_config *undone, const struct edge_config *restored);
