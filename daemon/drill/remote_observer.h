/* SPDX-License-Identifier: Apache-2.0
 *
 * remote_observer: /drill/clients, which runs a drill's synthetic clients on a member for as long
 * as their results are polled (docs/internals/drills.md). Control thread only.
 */
#pragma once

#include "core/admin/admin.h"

struct clients_handler;

/* `is_allowed` is called for each request. Errors: -ENOMEM. */
int clients_handler_new(struct loop *loop, struct admin *admin, bool (*is_allowed)(void *arg),
			void *arg, struct clients_handler **ret_handler);
void clients_handler_free(struct clients_handler *handler); /* after admin stops; accepts NULL */
