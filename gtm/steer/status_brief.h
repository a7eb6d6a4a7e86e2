/* SPDX-License-Identifier: Apache-2.0
 *
 * status_brief: how one name stands, in so few bytes that a drill can ask for it several times a
 * second, however large the cluster is. docs/internals/drills.md has the form. `view` may be NULL.
 */
#pragma once

#include "cluster/model/view.h"
#include "gtm/steer/steer.h"

json_t *steer_sight(const struct steer_table *table, size_t name, const struct view *view);
/* {ip: {"region", "member"}} of all that may be answered. */
json_t *steer_owners(const struct steer_conf *conf, const struct view *view);
