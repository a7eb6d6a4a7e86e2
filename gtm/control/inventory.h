/* SPDX-License-Identifier: Apache-2.0
 *
 * inventory: the response of /zones/inventory, which tells `meridianctl zone compare` what to query
 * and where. Control thread.
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/conf/compiled.h"

/* Responds with one page of names. It starts at the parameter `from`, or at the apex. */
void inventory_respond(struct admin_request *request, const struct gtm_config *config,
		       const struct target_set *targets, const struct view *view,
		       const struct zone *zone);
