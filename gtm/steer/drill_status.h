/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_status: the steering status that a drill polls. The caller owns the results. Any thread.
 */
#pragma once

#include "gtm/steer/steer.h"

/* One name's status, small enough for a drill to poll several times a second: it lists only members
 * with a problem. docs/internals/drills.md has the format. `view` may be NULL. */
json_t *drill_status_brief(const struct steer_table *table, size_t name, const struct view *view);
/* {ip: {"region", "member"}} for every address that may be answered. */
json_t *drill_status_owners(const struct steer_conf *conf, const struct view *view);
