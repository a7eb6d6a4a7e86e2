/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_registry: handles POST /drill: leases, aborts and incidents (docs/internals/drills.md).
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/drill/registry.h"

struct board_visit {
	struct admin_request *request;
	struct board *board;
	const char *gtm; /* this GTM's name */
	bool allows_drills;
	struct moment moment;
};

/* Answers the request only if it is refused. */
void board_page_change(const struct board_visit *visit);
