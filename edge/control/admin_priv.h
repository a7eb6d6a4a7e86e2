/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_priv: what the files of the operator's pages share.
 */
#pragma once

#include "core/base/json.h"
#include "edge/control/control.h"

/* ---- admin_pools.c ------------------------------------------------------------------------
 */

/* All pools with their servers; the caller's. */
json_t *edge_admin_pools_json(const struct control *control);
int edge_admin_pools(struct admin *admin, struct control *control);
