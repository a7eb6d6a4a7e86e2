/* SPDX-License-Identifier: Apache-2.0
 *
 * undo_purge: after a rollback or an undo, purges the services that may have cached wrong responses
 * under the undone revision. Control thread.
 */
#pragma once

#include "edge/conf/compiled.h"

struct edge_control;

/* Call after the workers were sent the restored configuration. Errors are logged. */
void undo_purge(struct edge_control *control, const struct edge_config *undone);
