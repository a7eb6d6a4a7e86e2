/* SPDX-License-Identifier: Apache-2.0
 *
 * usual_file: saves what is usual for each service (usual.json), so that an edge that restarts
 * during a fault does not take the fault as normal. Control thread.
 */
#pragma once

#include "edge/conf/edge_env.h"
#include "edge/outcome/outcome_windows.h"

struct usual_file {
	const struct edge_env *env;
	struct outcome_windows *windows;
};

void usual_file_open(struct usual_file *file); /* borrows `file` until it is closed */
void usual_file_close(void);
