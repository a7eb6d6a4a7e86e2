/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_paths: tells the review of client networks' paths what the planner knows of the regions.
 */
#pragma once

#include "gtm/policy/planner.h"

/* Call before planner_step(), at least once a second. Advances the clock of `sent`. `view` may be
 * NULL. */
void planner_review_paths(struct planner *planner, const struct view *view,
			  struct sent_clients *sent, struct steer_time moment);
