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

/* An operator's change to a pool at run time. */
enum origin_change { ORIGIN_ADD, ORIGIN_SET, ORIGIN_RESET, ORIGIN_REMOVE };
const char *origin_change_name(enum origin_change change);
enum origin_changed {
	ORIGIN_CHANGED = 0,
	ORIGIN_NO_POOL = 1,
	ORIGIN_NO_SERVER = 2, /* for the other changes */
	ORIGIN_IS_THERE = 3,  /* for ORIGIN_ADD */
};
/* Errors: those of origin_edits_put(). */
int control_change_origin(struct control *control, enum origin_change change,
			  const struct origin_edit *edit);
/* Saves the changes for the next process. Errors: -ENOENT (no state directory), -errno. */
int control_save_origins(const struct control *control);
const struct origin_edits *control_edits(const struct control *control);
/* owned by the caller; JSON null without rescue */
json_t *control_rescue_json(const struct control *control);
#define CONTROL_UNSETTLED "a binary upgrade is in progress; try again"
bool control_is_draining(const struct control *control);
/* The edge drains while any cause is set. */
enum drain_cause { DRAIN_BY_OPERATOR = 1, DRAIN_TO_STOP = 2, DRAIN_FOR_DRILL = 4 };
void control_set_drain(struct control *control, enum drain_cause cause, bool holds);
struct control_purged {
	unsigned n_records; /* as from edge_purge() */
	/* 0: recorded on every disk. Otherwise the purge may not survive a restart (-ETIMEDOUT:
	 * unknown). edge_purge_cluster() also gives -EAGAIN and -ENOMEM: not applied here yet. */
	int r;
	uint64_t number; /* of the cluster event; 0: none was issued */
};
typedef void (*control_purged_fn)(struct control *control, void *arg,
				  const struct control_purged *purged);
/* Calls edge_purge() on this edge only. If that succeeds, `fn` runs once, possibly before this
 * returns, unless the process ends first. Errors: also -EAGAIN with `reterr`, while this process or
 * its successor is starting and would miss the purge. */
int control_purge(struct control *control, const struct edge_purge *purge, char *reterr,
		  control_purged_fn fn, void *arg);
/* The same on all edges, including those that are down now. `fn` gets this edge's result. */
int control_purge_all(struct control *control, const struct edge_purge *purge, char *reterr,
		      control_purged_fn fn, void *arg);
bool control_has_cluster(const struct control *control);
/* The health of the i-th service, as it is reported to the cluster. */
struct service_report control_service_report(const struct control *control, size_t i);
/* What we see of other regions as a vantage point. Owned by the caller. */
json_t *control_probes_json(const struct control *control);
/* The utilization of each limit in `node.capacity`. Owned by the caller. */
json_t *control_busy_json(const struct control *control);
/* Expiry dates and ACME state. Owned by the caller. */
json_t *control_certificates_json(const struct control *control);
