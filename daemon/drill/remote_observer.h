/* SPDX-License-Identifier: Apache-2.0
 *
 * remote_observer: /drill/clients, which runs a drill's synthetic clients on a member for as long
 * as their results are polled (docs/internals/drills.md). Control thread only.
 */
#pragma once

#include "core/admin/admin.h"

struct remote_observer_api;

/* `is_allowed` is called for each request. Errors: -ENOMEM. */
int remote_observer_api_new(struct loop *loop, struct admin *admin, bool (*is_allowed)(void *arg),
			    void *arg, struct remote_observer_api **ret_handler);
void remote_observer_api_free(
	struct remote_observer_api *handler); /* after admin stops; accepts NULL */
