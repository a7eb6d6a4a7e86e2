/* SPDX-License-Identifier: Apache-2.0
 *
 * control_priv: the state of the edge's control thread, and the functions that its files share. All
 * run on that thread.
 */
#pragma once

#include "core/base/crypto.h"
#include "daemon/probe/region_prober.h"
#include "edge/balance/outlier_ejector.h"
#include "edge/conf/compiled.h"
#include "edge/control/control.h"
#include "edge/control/loader.h"
#include "edge/control/purge_request.h"
#include "edge/control/region_share.h"
#include "edge/control/utilization.h"
#include "edge/origin/origin_watch.h"
#include "edge/worker/worker.h"

#define CONTROL_KIND      OBJ_KIND('c', 't', 'r', 'l')
#define CONTROL_UNSETTLED "a binary upgrade is in progress; try again"

struct control {
	uint32_t kind;
	struct daemon daemon;
	struct loop *loop; /* the daemon's */
	struct control_loader loader;
	struct errands *readers; /* read the files of guards and discovery */
	struct edge_plan *first; /* for settings that need a restart */
	struct edge_plan *plan;

	/* Origins: reload.c. */
	uint8_t secret[CRYPTO_KEY_BYTES]; /* for cookies, unless one is configured */
	struct origin_stats_table *stats; /* outlives reloads */
	struct origin_edits *edits;       /* outlives reloads; origin_edits.c */
	uint64_t remembered;              /* hash of the addresses last saved */
	struct origin_watch *watch;
	struct origin_view *watched_before; /* a reference; `watch` borrows it */
	struct origin_view *origins;
	struct ejector *ejector;

	/* The cluster: load_report.c. */
	struct prober *prober; /* NULL without a cluster */
	unsigned drain_causes; /* requests are rescued for any cause but DRAIN_TO_STOP */
	struct loop_timer report;
	uint64_t n_requests; /* at the last report */
	double requests_per_s;
	struct traffic_window traffic;
	struct outcomes outcomes;
	struct busy busy;
	uint32_t busy_permille;

	struct access_log_writer **logs; /* access_logs.c */
	size_t n_logs;
	struct trace_exporter *exporter; /* tracing.c; NULL until needed */
	_Atomic int64_t n_open;          /* client connections of all workers */

	struct loop_timer sweep;              /* cache.c */
	LIST_HEAD(, deed) deeds;              /* cluster_purge.c */
	TAILQ_HEAD(, purge_wait) purge_waits; /* oldest first; purge.c */

	/* drain.c. */
	json_t *drains;
	struct loop_timer drains_timer;

	/* drill_faults.c. */
	struct control_drill {
		struct fault_dose dose;
		struct origin_view *marked; /* a reference, while origins have a fault */
	} drill;

	/* rescue.c. */
	struct control_rescue {
		struct buf heard;    /* scratch for finding the routes */
		struct chart *chart; /* a reference; the workers have it too */
		bool speaks;         /* this edge publishes the routes for its region */
	} rescue;

	/* Refreshes the guards' files and URLs: guards.c. */
	struct kept_care guard_care;

	/* TLS: cert_reload.c. */
	struct loop_timer certs_timer, tickets_timer;
	bool tickets_shared;     /* the cluster supplies and rotates the ticket keys */
	struct stapler *stapler; /* NULL: out of memory */
	struct expiry *expiries;
	struct acme_keeper *acme; /* NULL before serving, and after a binary upgrade */
};

enum control_metric {
	CONTROL_METRIC_CERTS,
	CONTROL_METRIC_CERTS_FAILED,
	CONTROL_METRIC_CERTS_PARSED,
	CONTROL_METRIC_ORIGINS,
	CONTROL_METRIC_ORIGINS_UP,
	CONTROL_METRIC_POOLS_OLD,
	CONTROL_METRIC_CACHE_OBJECTS,
	CONTROL_METRIC_CACHE_BYTES,
	CONTROL_METRIC_CACHE_FLIGHTS,
	CONTROL_METRIC_N
};

/* ---- reload.c -------------------------------------------------------------------------------- */

/* Binds the listeners, as sockets[worker * n_listeners + listener]. The caller frees the array; the
 * registry keeps the descriptors. Errors: those of sock_get(), which are logged. */
int control_sockets(struct control *control, const struct edge_plan *plan,
		    struct worker_socket **ret_sockets);
/* Starts resolving and health-checking the origins, in place of the previous watch. */
int control_watch(struct control *control, const struct edge_plan *plan);
int control_ejector_new(struct control *control);
/* Call after control->config or control->origins has changed. */
void control_origins_taken(struct control *control);
extern const struct reload_program edge_reload_program;

/* ---- admin*.c, gauges.c ---------------------------------------------------------------------- */

/* These three register routes. Errors: -ENOMEM. */
int edge_admin_pages(struct admin *admin, struct control *control);
int edge_admin_pools(struct admin *admin, struct control *control);
int drill_settings_page(struct control *control);
json_t *edge_admin_pools_json(const struct control *control); /* owned by the caller */
void edge_write_gauges(struct metric_sheet *sheet, void *control);

/* ---- access_logs.c --------------------------------------------------------------------------- */

/* Gives each access log a writer, reusing open ones. Errors are logged. */
int control_logs_open(struct control *control, struct edge_plan *plan);
void control_logs_reopen(void *control); /* SIGUSR1 */
/* Flushes and closes the writers, after the workers have stopped. */
void control_logs_end(struct control *control);

/* ---- tracing.c ------------------------------------------------------------------------------- */

/* Fills in config->tracer. Errors: those of trace_exporter_new(). */
int control_traces_equip(struct control *control, struct edge_plan *plan);
/* Points the exporter at the current configuration's collector. */
void control_traces_taken(struct control *control);

/* ---- origin_edits.c -------------------------------------------------------------------------- */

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
/* Loads saved changes and addresses, before the first watch. Errors: -ENOMEM, -ENAMETOOLONG. */
int control_origins_recall(struct control *control);
bool control_has_pool(const struct control *control, const char *name);
/* Saves the resolved addresses if they have changed. */
void control_origins_remember(struct control *control);
/* Saves addresses and health for a starting successor, which serves before it has checked. */
void control_origins_bequeath(const struct control *control);

/* ---- drain.c --------------------------------------------------------------------------------- */

/* The edge drains while any cause is set. */
enum drain_cause { DRAIN_BY_OPERATOR = 1, DRAIN_TO_STOP = 2, DRAIN_FOR_DRILL = 4 };
void control_set_drain(struct control *control, enum drain_cause cause, bool holds);
static inline bool control_is_draining(const struct control *control)
{
	return control->drain_causes != 0;
}

/* Adds /drain and restores the saved drains, before the first watch. Errors: -ENOMEM. */
int control_drains_start(struct control *control);
void control_drains_stop(struct control *control);

/* ---- cert_reload.c --------------------------------------------------------------------------- */

/* Call after control->config has changed. */
void control_certs_taken(struct control *control);
void control_certs_start(struct control *control);
/* Installs the cluster's session ticket keys. */
void control_tickets_share(const struct cluster_secrets *secrets, void *control);
void control_certs_stop(struct control *control);
/* Reads the certificate files as soon as the loader is free. */
void control_certs_renew(struct control *control);

/* ---- acme.c ---------------------------------------------------------------------------------- */

/* Expiry dates and ACME state. Owned by the caller. */
json_t *control_certificates_json(const struct control *control);
int control_acme_pages(struct control *control);
/* Call after joining the cluster, and stop before leaving it. Errors: -ENOMEM, -EIO. */
int control_acme_start(struct control *control);
void control_acme_stop(struct control *control);

/* ---- guards.c -------------------------------------------------------------------------------- */

/* Starts refreshing the guards' files and URLs. Errors: -ENOMEM. */
int control_guards_start(struct control *control);
void control_guards_stop(struct control *control);
/* Sets this edge's share of region-wide rate limits from the current view. */
void control_guards_share(const struct control *control);

/* ---- rescue.c -------------------------------------------------------------------------------- */

/* Owned by the caller. JSON null if rescue is off. */
json_t *control_rescue_json(const struct control *control);
void control_rescue_init(struct control *control);
void control_rescue_fini(struct control *control);
/* Fills in config->rescue, after joining the cluster. Errors: -ENOMEM, -EIO, -EINVAL (logged). */
int control_rescue_equip(struct control *control, struct edge_plan *plan);
/* Call when the view or the drain state has changed. */
void control_rescue_renew(struct control *control);
/* Call once a second, with the load of the first n services. */
void control_rescue_weigh(struct control *control, const struct service_load *loads, size_t n);

/* ---- drill_faults.c -------------------------------------------------------------------------- */

int control_drill_open(struct control *control); /* Errors: -ENOMEM. */
/* The capacity to report for a service, which a drill may reduce. */
uint32_t control_drill_capacity_rps(const struct control *control,
				    const struct service_conf *service);
/* Utilization of the edge's capacity as reduced by a drill; 0 if it is not reduced. */
uint32_t control_drill_busy_permille(const struct control *control);

/* ---- cache.c --------------------------------------------------------------------------------- */

void control_cache_start(struct control *control);
void control_cache_hand_over(struct control *control); /* releases the disks */
/* Applies the current configuration's store sizes, and opens new disks. */
void control_cache_taken(struct control *control);

/* ---- purge.c --------------------------------------------------------------------------------- */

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
/* Fails the purges that have waited too long for a disk. Call often. */
void control_purge_look(struct control *control);
/* Drops the callbacks of pending purges, because the admin port closes. */
void control_purge_forget(struct control *control);
int control_purge_refuse(char *reterr); /* sets `reterr`; returns -EAGAIN */
/* Runs `fn` once, when all purges so far are on disk. */
void control_purge_last(struct control *control, unsigned n_records, control_purged_fn fn,
			void *arg);

/* ---- cluster_purge.c ------------------------------------------------------------------------- */

/* Purges on all edges, including those that are down now. `fn` gets this edge's result. */
int control_purge_all(struct control *control, const struct edge_purge *purge, char *reterr,
		      control_purged_fn fn, void *arg);
/* Prepares the handler of cluster purges. Free *ret_positions after joining. Errors: -ENOMEM. */
int control_events_start(struct control *control, struct cluster_doer *ret_doer,
			 struct cluster_position **ret_positions);
void control_events_forget(struct control *control); /* drops the callbacks */
void control_events_stop(struct control *control);   /* after the mailbox has closed */

/* ---- load_report.c, service_health.c --------------------------------------------------------- */

/* The health of the i-th service, as it is reported to the cluster. */
struct service_report control_service_report(const struct control *control, size_t i);
void control_report_rtts(const struct rtt_sample *samples, size_t n, void *arg);
bool service_uses_pool(const struct service_conf *service, const char *pool);
void control_report_services(struct control *control);
/* Starts the load report, which runs once a second. */
void control_report_start(struct control *control);
