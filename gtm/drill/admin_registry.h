/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_registry: what a POST to /drill does to the board (docs/internals/drills.md).
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/drill/registry.h"

struct board_visit {
	struct admin_request *request;
	struct board *board;
	const char *gtm; /* our name */
	bool allows_drills;
	struct moment moment;
};

/* A request that is refused has its answer afterwards. */
void board_page_change(const struct board_visit *visit);
