/* SPDX-License-Identifier: Apache-2.0
 *
 * plan_page: /drill/plan, a drill's dry run, and what its pre-checks need
 * (docs/internals/drills.md).
 */
#pragma once

#include "core/admin.h"
#include "gtm/decide/pilot.h"

/* `view` may be NULL. */
void plan_page_answer(struct admin_request *request, struct pilot *pilot, struct view *view,
		      struct moment moment);
