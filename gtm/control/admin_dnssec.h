/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_dnssec: the admin routes /dnssec and those below it. Control thread.
 */
#pragma once

#include "gtm/control/delegation_watch.h"
#include "gtm/keys/key_sync.h"

/* Borrowed, like the struct itself, while the admin port serves. */
struct dnssec_routes {
	struct gtm_config *const *config; /* the program's variable */
	struct key_sync *key_sync;
	const struct delegation_watch *delegations;
};

/* Errors: those of admin_route_add(). The first calls the second. */
void gtm_dnssec_add_routes(struct admin *admin, struct dnssec_routes *routes);
void gtm_dnssec_add_key_routes(struct admin *admin, struct dnssec_routes *routes);
