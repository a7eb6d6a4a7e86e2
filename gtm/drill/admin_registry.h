/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_registry: handles POST /drill: leases, aborts and incidents (docs/internals/drills.md).
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/drill/registry.h"

struct drills_request {
	struct admin_request *request;
	struct drill_registry *registry;
	const char *gtm; /* this GTM's name */
	bool allows_drills;
	struct steer_time moment;
};

/* Answers the request only if it is refused. */
void drills_serve_post(const struct drills_request *req);
