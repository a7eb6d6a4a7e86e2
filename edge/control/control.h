/* SPDX-License-Identifier: Apache-2.0
 *
 * control: the edge's control thread. It loads and reloads the configuration, watches the origins,
 * reports to the cluster and serves the admin port. daemon/lifecycle drives it through the hooks.
 */
#pragma once

#include "daemon/lifecycle/daemon.h"
#include "edge/conf/compiled.h"
#include "edge/control/purge_request.h"
#include "edge/origin/origin_watch.h"

struct control;
struct outlier; /* edge/balance/outlier_detection.h */

extern const struct daemon_ops edge_daemon_ops;

/* For the operator's pages. All borrowed until the next turn of the loop. */
const struct edge_plan *control_plan(const struct control *control);
const struct origin_view *control_origins(const struct control *control);
const struct view *control_view(const struct control *control); /* NULL: no cluster, or none yet */
/* As origin_watch_report(). */
bool control_origin_report(const struct control *control, uint64_t id,
			   struct origin_probe_report *ret_report);
/* As origin_watch_discover(). */
const struct discover *control_discover(const struct control *control, size_t i);
/* What is known of how it treats requests; NULL: its pool ejects nobody. For this turn. */
const struct outlier *control_outlier(const struct control *control, uint64_t id);

/* What an operator may do to a server while we run. */
enum origin_change { ORIGIN_ADD, ORIGIN_SET, ORIGIN_RESET, ORIGIN_REMOVE };
const char *origin_change_name(enum origin_change change);
enum origin_changed {
	ORIGIN_CHANGED = 0,
	ORIGIN_NO_POOL = 1,
	ORIGIN_NO_SERVER = 2, /* to set or to remove */
	ORIGIN_IS_THERE = 3,  /* to be added */
};
/* Errors: those of origin_edits_put(). */
int control_change_origin(struct control *control, enum origin_change change,
			  const struct origin_edit *edit);
/* So that the next process knows it, too. Errors: -ENOENT (no `state_folder`), -errno. */
int control_save_origins(const struct control *control);
const struct origin_edits *control_edits(const struct control *control);
json_t *control_rescue_json(const struct control *control); /* the caller's; null: it has no part */
#define CONTROL_UNSETTLED "a binary upgrade is in progress; try again"
bool control_is_draining(const struct control *control);
/* It drains while there is any cause. */
enum drain_cause { DRAIN_BY_OPERATOR = 1, DRAIN_TO_STOP = 2, DRAIN_FOR_DRILL = 4 };
void control_set_drain(struct control *control, enum drain_cause cause, bool holds);
struct control_purged {
	unsigned n_records; /* as of edge_purge() */
	/* 0: it lasts, on every disk; else it holds for this life alone; -ETIMEDOUT: perhaps.
	 * control_purge_all(): also -EAGAIN, -ENOMEM: not here yet. */
	int r;
	uint64_t number; /* control_purge_all(): of ours, for all edges; 0: it was not said */
};
typedef void (*control_purged_fn)(struct control *control, void *arg,
				  const struct control_purged *purged);
/* As edge_purge(), by the present plan, and at this edge alone. When it is done `fn` runs once,
 * later or before this returns; not when the process ends first. -EAGAIN with `reterr`: this
 * process, or its successor, is only beginning, and would not know of it. */
int control_purge(struct control *control, const struct edge_purge *purge, char *reterr,
		  control_purged_fn fn, void *arg);
/* The same at all edges of the cluster, also at those that are away now; `fn` hears of this one. */
int control_purge_all(struct control *control, const struct edge_purge *purge, char *reterr,
		      control_purged_fn fn, void *arg);
bool control_has_cluster(const struct control *control);
/* Each service of the plan, as the cluster hears of it. */
struct service_report control_service_report(const struct control *control, size_t i);
/* What we see of other regions as a vantage point. Owned by the caller. */
json_t *control_probes_json(const struct control *control);
/* How full each limit of `node.capacity` is. Likewise. */
json_t *control_busy_json(const struct control *control);
/* When certificates end, and how it stands with those by ACME. Likewise. */
json_t *control_certificates_json(const struct control *control);
