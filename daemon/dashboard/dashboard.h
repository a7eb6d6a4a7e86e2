/* SPDX-License-Identifier: Apache-2.0
 *
 * dashboard: the pages that show the whole cluster at any member: /dashboard for a browser,
 * /overview, /overview/stream and /events (docs/guides/operations/dashboard.md). While nobody
 * looks, it does nothing. The control thread's.
 */
#pragma once

#include "cluster/rpc/rpc_client.h"

struct dashboard;

/* All is borrowed until the end. */
struct dashboard_setup {
	struct loop *loop;
	struct admin *admin;
	struct calls *calls;
	const char *name; /* of this member */
	/* As in struct calls_setup. */
	struct cluster *const *cluster;
	struct view *const *view;
	/* A GTM's part of an overview, owned by the caller. NULL: we are an edge, and ask one. */
	json_t *(*decide)(void *arg);
	void *arg;
};

/* Errors: -ENOMEM; the admin port is then to be closed. */
int dashboard_new(const struct dashboard_setup *setup, struct dashboard **ret_dashboard);
void dashboard_free(struct dashboard *dashboard); /* just before admin_close(); NULL is fine */
