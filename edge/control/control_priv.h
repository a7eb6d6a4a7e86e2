/* SPDX-License-Identifier: Apache-2.0
 *
 * control_priv: the state of the edge's control thread, and the functions that its files share. All
 * run on that thread.
 */
#pragma once

#include "core/base/crypto.h"
#include "daemon/probe/region_prober.h"
#include "edge/balance/outlier_ejector.h"
#include "edge/control/control.h"
#include "edge/control/loader.h"
#include "edge/control/purge_request.h"
#include "edge/control/region_share.h"
#include "edge/control/utilization.h"
#include "edge/origin/origin_watch.h"
#include "edge/worker/worker.h"

#define CONTROL_KIND OBJ_KIND('c', 't', 'r', 'l')

struct control {
	uint32_t kind;
	struct daemon daemon;
	struct loop *loop; /* the daemon's */
	struct control_loader loader;
	struct errands *readers;           /* read the files of guards and discovery */
	struct state_writer *state_writer; /* for files in state_folder */
	struct edge_plan *first;           /* for settings that need a restart */
	struct edge_plan *plan;

	/* Origins: reload.c. */
	uint8_t secret[CRYPTO_KEY_BYTES]; /* for cookies, unless one is configured */
	struct origin_stats_table *stats; /* outlives reloads */
	struct origin_edits *edits;       /* outlives reloads; origin_edits.c */
	uint64_t remembered;              /* hash of the addresses last saved */
	struct origin_watch *watch;
	struct origin_view *watched_before; /* borrowed by `watch` */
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

/* ---- reload.c ----------------------------------------------------------------------------
 */

/* Binds the listeners, as sockets[worker * n_listeners + listener]. The caller frees the array; the
 * registry keeps the descriptors. Errors: those of sock_get(), which are logged. */
int control_sockets(struct control *control, const struct edge_plan *plan,
		    struct worker_socket **ret_sockets);
/* Starts resolving and health-checking the configuration's origins, and replaces the previous
 * watch. */
int control_watch(struct control *control, const struct edge_plan *plan);
int control_ejector_new(struct control *control);
/* Call after control->config or control->origins has changed. */
void control_origins_taken(struct control *control);
extern const struct reload_program edge_reload_program;

/* ---- gauges.c ----------------------------------------------------------------------- */

void edge_write_gauges(struct metric_sheet *sheet, void *control);

/* ---- access_logs.c ----------------------------------------------------------------------------
 */

/* Gives each access log a writer, reusing open ones. Errors (logged): of access_log_writer_new().
 */
int control_logs_open(struct control *control, struct edge_plan *plan);
void control_logs_reopen(void *control); /* SIGUSR1 */
/* Flushes and closes the writers, after the workers have stopped. */
void control_logs_end(struct control *control);

/* ---- tracing.c ----------------------------------------------------------------------- */

/* Fills in config->tracer. Errors: those of trace_exporter_new(). */
int control_traces_equip(struct control *control, struct edge_plan *plan);
/* Points the exporter at the current configuration's collector. */
void control_traces_taken(struct control *control);

/* ---- origin_edits.c -------------------------------------------------------------------------
 */

/* Loads saved pool changes and addresses, before the first watch. Errors: -ENOMEM, -ENAMETOOLONG.
 */
int control_origins_recall(struct control *control);
bool control_has_pool(const struct control *control, const char *name);
/* Saves the resolved addresses if they have changed. */
void control_origins_remember(struct control *control);
/* Saves addresses and health for a starting successor, which serves before its first health checks.
 */
void control_origins_bequeath(const struct control *control);

/* ---- drain.c --------------------------------------------------------------------------
 */

/* Adds /drain and restores the saved drains, before the first watch. Errors: -ENOMEM. */
int control_drains_start(struct control *control);
void control_drains_stop(struct control *control);

/* ---- cert_reload.c ---------------------------------------------------------------------------
 */

/* Call after control->config has changed. */
void control_certs_taken(struct control *control);
void control_certs_start(struct control *control);
/* Installs the cluster's session ticket keys. */
void control_tickets_share(const struct cluster_secrets *secrets, void *control);
void control_certs_stop(struct control *control);
/* Reads the certificate files as soon as the loader is free. */
void control_certs_renew(struct control *control);

/* ---- acme.c ------------------------------------------------------------------------- */

int control_acme_pages(struct control *control);
/* Call after joining the cluster, and stop before leaving it. Errors: -ENOMEM, -EIO. */
int control_acme_start(struct control *control);
void control_acme_stop(struct control *control);

/* ---- guards.c --------------------------------------------------------------------------
 */

/* Starts refreshing the guards' files and URLs. Errors: -ENOMEM. */
int control_guards_start(struct control *control);
void control_guards_stop(struct control *control);
/* Sets this edge's share of region-wide rate limits from the current view. */
void control_guards_share(const struct control *control);

/* ---- rescue.c --------------------------------------------------------------------------
 */

void control_rescue_init(struct control *control);
void control_rescue_fini(struct control *control);
/* Fills in config->rescue, after joining the cluster. Errors: -ENOMEM, -EIO, -EINVAL (logged). */
int control_rescue_equip(struct control *control, struct edge_plan *plan);
/* Call when the view or the drain state has changed. */
void control_rescue_renew(struct control *control);
/* Call once a second, with the load of the first n services. */
void control_rescue_weigh(struct control *control, const struct service_load *loads, size_t n);

/* ---- drill_faults.c ------------------------------------------------------------------------ */

int control_drill_open(struct control *control); /* Errors: -ENOMEM. */
/* The capacity to report for a service, which a drill may reduce. */
uint32_t control_drill_capacity_rps(const struct control *control,
				    const struct service_conf *service);
/* Utilization of the edge's capacity as reduced by a drill; 0 if it is not reduced. */
uint32_t control_drill_busy_permille(const struct control *control);

/* ---- cache.c ---------------------------------------------------------------------------
 */

void control_cache_start(struct control *control);
void control_cache_hand_over(struct control *control); /* releases the disks */
/* Applies the current configuration's store sizes, and opens new disks. */
void control_cache_taken(struct control *control);

/* ---- purge.c ---------------------------------------------------------------------------
 */

/* Fails the purges that have waited too long for a disk. Call often. */
void control_purge_look(struct control *control);
/* Drops the callbacks of pending purges, because the admin port closes. */
void control_purge_forget(struct control *control);
int control_purge_refuse(char *reterr); /* sets `reterr`; returns -EAGAIN */
/* Runs `fn` once, when all purges so far are on disk. */
void control_purge_last(struct control *control, unsigned n_records, control_purged_fn fn,
			void *arg);

/* ---- cluster_purge.c --------------------------------------------------------------------------
 */

/* Prepares the handler of cluster purges. Free *ret_positions after joining. Errors: -ENOMEM. */
int control_events_start(struct control *control, struct cluster_doer *ret_doer,
			 struct cluster_position **ret_positions);
void control_events_forget(struct control *control); /* drops the callbacks */
void control_events_stop(struct control *control);   /* after the mailbox has closed */

/* ---- load_report.c --------------------------------------------------------------------------
 */

void control_report_rtts(const struct rtt_sample *samples, size_t n, void *arg);
bool service_uses_pool(const struct service_conf *service, const char *pool);
void control_report_services(struct control *control);
/* Starts the load report, which runs once a second. */
void control_report_start(struct control *control);
