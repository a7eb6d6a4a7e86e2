/* SPDX-License-Identifier: Apache-2.0
 *
 * status_brief: one name's status, small enough for a drill to poll several times a second in a
 * cluster of any size. docs/internals/drills.md has the format. `view` may be NULL.
 */
#pragma once

#include "cluster/model/view.h"
#include "gtm/steer/steer.h"

json_t *steer_sight(const struct steer_table *table, size_t name, const struct view *view);
/* {ip: {"region", "member"}} for every address that may be answered. */
json_t *steer_owners(const struct steer_conf *conf, const struct view *view);
