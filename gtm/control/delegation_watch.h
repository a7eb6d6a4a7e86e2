/* SPDX-License-Identifier: Apache-2.0
 *
 * delegation_watch: repeats the delegation check of each zone, reports its problems, and serves
 * /zones/check. Control thread only.
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/keys/resign_timer.h"

struct delegation_watch;

/* `data` points to the program's variable: what the workers answer from. Errors: -ENOMEM. */
int delegation_watch_new(struct loop *loop, struct gtm_worker_config *const *data,
			 struct resigner *resigner, struct delegation_watch **ret_watch);
void delegation_watch_free(struct delegation_watch *watch); /* accepts NULL */
/* Call with each new configuration. -ENOMEM stops the checks until the next call. */
int delegation_watch_reload(struct delegation_watch *watch, struct gtm_config *config);
/* Call when zones have changed. Those with other keys or NS records are checked soon. */
void delegation_watch_keys(struct delegation_watch *watch);
/* Why the DS record of this key of zone i must not be offered; NULL if it may. */
const char *delegation_watch_withheld(const struct delegation_watch *watch, size_t i, uint16_t tag);
void delegation_watch_respond(struct delegation_watch *watch, struct admin_request *request,
			      size_t i);
