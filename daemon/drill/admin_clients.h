/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_clients: /drill/clients, where a member runs probing clients for a drill, for as long as
 * somebody comes for their visits (docs/internals/drills.md). The control thread.
 */
#pragma once

#include "core/admin/admin.h"

struct clients_page;

/* `is_allowed` is asked at each request. Errors: -ENOMEM. */
int clients_page_new(struct loop *loop, struct admin *admin, bool (*is_allowed)(void *arg),
		     void *arg, struct clients_page **ret_page);
void clients_page_free(struct clients_page *page); /* when admin serves no more; NULL is fine */
