/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage_points: selects the members that probe a service in a region. Each member computes this
 * from its view, and equal views agree. No region gets a second vantage point before every region
 * has one. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

/* Returns true if the member receives probe requests, and this member receives its results. */
bool vantage_is_eligible(const struct view *view, const struct view_member *member);

/* The set of eligible members. The view is borrowed. Errors: -ENOMEM. */
struct vantage;
int vantage_new(const struct view *view, struct vantage **ret_vantage);
/* Like vantage_new(), but limited to the members for which `is_able` is true. */
int vantage_new_among(const struct view *view, bool (*is_able)(const struct view_member *member),
		      struct vantage **ret_vantage);
void vantage_free(struct vantage *vantage); /* accepts NULL */

/* Returns true if this member is among the first `n_points`. An edge of the probed region never is,
 * and a GTM there only for lack of others. */
bool vantage_is_selected(struct vantage *vantage, const char *service, const char *region,
			 uint32_t n_points);
/* Returns how many members rank before this one, or SIZE_MAX if it is never chosen. */
size_t vantage_rank(struct vantage *vantage, const char *service, const char *region);
