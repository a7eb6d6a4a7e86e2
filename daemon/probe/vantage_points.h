/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage_points: who looks at a service in a region. Nobody is told: each member works it out from
 * its view, and those who see the same members agree. No region has a second vantage point before
 * each has one. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

/* Does it hear what GTMs ask, and do we hear what it sees? */
bool vantage_may_look(const struct view *view, const struct view_member *member);

/* Those who may. The view is borrowed. Errors: -ENOMEM. */
struct vantage;
int vantage_new(const struct view *view, struct vantage **ret_vantage);
/* The same, of the members for which `is_able` is true. */
int vantage_new_among(const struct view *view, bool (*is_able)(const struct view_member *member),
		      struct vantage **ret_vantage);
void vantage_free(struct vantage *vantage); /* NULL is fine */

/* Is the view's own member among the first `n_points`? An edge of that region never is, and a GTM
 * there only for lack of others. */
bool vantage_is_ours(struct vantage *vantage, const char *service, const char *region,
		     uint32_t n_points);
/* How many members come before the view's own in that order; SIZE_MAX: it is never chosen. */
size_t vantage_rank(struct vantage *vantage, const char *service, const char *region);
