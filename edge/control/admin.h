/* SPDX-License-Identifier: Apache-2.0
 *
 * admin: the edge's own pages on the operator's port: GET /status, POST /purge.
 */
#pragma once

#include "edge/control/control.h"

/* Errors: -ENOMEM. */
int edge_admin_pages(struct admin *admin, struct control *control);
