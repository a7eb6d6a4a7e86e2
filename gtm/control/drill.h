/* SPDX-License-Identifier: Apache-2.0
 *
 * drill: a GTM's part in drills. It merges, gossips and saves the drill registry, serves the /drill
 * routes, and applies a fault to itself. Control thread.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/conf/compiled.h"
#include "gtm/drill/registry.h"

struct gtm_drill;

struct gtm_drill_setup {
	struct daemon *daemon; /* it gets the fault injector */
	struct gtm_xdp *xdp;   /* may be NULL */
	/* These point to the program's variables. */
	struct gtm_config *const *config;
	struct gtm_worker_config *const *data;
	struct planner *const *planner;
};

/* Errors: -ENOMEM; *ret_drill must be closed even then. */
int gtm_drills_open(const struct gtm_drill_setup *setup, struct gtm_drill **ret_drill);
void gtm_drills_close(struct gtm_drill *drill); /* accepts NULL */
/* Call with each view, and once a second. */
void gtm_drills_update(struct gtm_drill *drill);
struct drill_registry *gtm_drills_registry(struct gtm_drill *drill);

/* admin_drill_settings.c */
void gtm_drills_serve_settings(struct admin_request *request, const struct gtm_drill_setup *setup);
