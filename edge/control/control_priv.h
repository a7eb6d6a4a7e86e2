/* SPDX-License-Identifier: Apache-2.0
 *
 * control_priv: what control.c (the life of the process), reload.c (configuration and
 * sockets) and load_report.c (what the cluster hears) share.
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
	struct errands *readers;           /* for files of guards and discovery */
	struct state_writer *state_writer; /* for files in state_folder */
	struct edge_plan *first;           /* what node, cluster and admin were started from */
	struct edge_plan *plan;

	/* Origins: reload.c. */
	uint8_t secret[CRYPTO_KEY_BYTES]; /* of cookies, where the configuration has none */
	struct origin_stats_table *stats; /* of every watch that there was */
	struct origin_edits *edits;       /* likewise: origin_edits.c */
	uint64_t remembered;              /* stamp of what was written last */
	struct origin_watch *watch;
	struct origin_view *watched_before; /* what the watch was given */
	struct origin_view *origins;
	struct ejector *ejector;

	/* The cluster: load_report.c. */
	struct prober *prober; /* NULL without a cluster */
	unsigned drain_causes; /* who only stops serves to the end; else requests are rescued */
	struct loop_timer report;
	uint64_t n_requests; /* at the last report */
	double requests_per_s;
	struct traffic_window traffic;
	struct outcomes outcomes;
	struct busy busy;
	uint32_t busy_permille;

	struct access_log_writer **logs; /* access_logs.c */
	size_t n_logs;
	struct trace_exporter *exporter; /* tracing.c; NULL: none was needed yet */
	_Atomic int64_t n_open;          /* clients' connections, of all workers */

	struct loop_timer sweep;              /* of the stores: cache.c */
	LIST_HEAD(, deed) deeds;              /* what the cluster has us do: cluster_purge.c */
	TAILQ_HEAD(, purge_wait) purge_waits; /* the oldest first: purge.c */

	/* drain.c. */
	json_t *drains;
	struct loop_timer drains_timer;

	/* drill_faults.c. */
	struct control_drill {
		struct fault_dose dose;
		struct origin_view
			*marked; /* a reference: some of these play dead; NULL: none does */
	} drill;

	/* rescue.c. */
	struct control_rescue {
		struct buf heard;    /* for ways_find() */
		struct chart *chart; /* a reference: the workers' */
		bool speaks;         /* our wards have the ways from us */
	} rescue;

	/* What guards keep: guards.c. */
	struct kept_care guard_care;

	/* TLS: cert_reload.c. */
	struct loop_timer certs_timer, tickets_timer;
	bool tickets_shared;     /* the keys are those of all edges, which rotate them together */
	struct stapler *stapler; /* NULL: there was no memory for it */
	struct expiry *expiries;
	struct acme_keeper *acme; /* NULL: we do not serve yet, or have a successor */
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

/* The descriptors of all listeners for all workers: sockets[worker * n_listeners + listener]; owned
 * by the caller, as is the array. Errors: those of sock_get(), which were logged. */
int control_sockets(struct control *control, const struct edge_plan *plan,
		    struct worker_socket **ret_sockets);
/* Begins to watch the plan's origins. */
int control_watch(struct control *control, const struct edge_plan *plan);
int control_ejector_new(struct control *control);
/* The plan and the origins at hand are what counts from now on. */
void control_origins_taken(struct control *control);
extern const struct reload_program edge_reload_program;

/* ---- gauges.c ----------------------------------------------------------------------- */

void edge_write_gauges(struct metric_sheet *sheet, void *control);

/* ---- access_logs.c ----------------------------------------------------------------------------
 */

/* The plan's access logs get their writers: those that are open, or new ones. Errors: those of
 * access_log_writer_new(), which were logged. */
int control_logs_open(struct control *control, struct edge_plan *plan);
void control_logs_reopen(void *control); /* SIGUSR1 */
/* After the workers: all their lines are written. */
void control_logs_end(struct control *control);

/* ---- tracing.c ----------------------------------------------------------------------- */

/* Fills in plan->tracer. Errors: those of trace_exporter_new(). */
int control_traces_equip(struct control *control, struct edge_plan *plan);
/* Spans go where the plan says from now on. */
void control_traces_taken(struct control *control);

/* ---- origin_edits.c -------------------------------------------------------------------------
 */

/* What an earlier process has left: changes by hand, and addresses. Before the first watch. Errors:
 * -ENOMEM, -ENAMETOOLONG. */
int control_origins_recall(struct control *control);
bool control_has_pool(const struct control *control, const char *name);
/* Leaves it to the next one, if there is something new. */
void control_origins_remember(struct control *control);
/* Leaves it to a successor who begins now, with who is down: he serves before he has checked. */
void control_origins_bequeath(const struct control *control);

/* ---- drain.c --------------------------------------------------------------------------
 */

/* The page /drain, and what an earlier process was told. Before the first watch. Errors: -ENOMEM.
 */
int control_drains_start(struct control *control);
void control_drains_stop(struct control *control);

/* ---- cert_reload.c ---------------------------------------------------------------------------
 */

/* Begins to look after the files of certificates, and after the keys of tickets. */
/* The plan's certificates serve from now on. */
void control_certs_taken(struct control *control);
void control_certs_start(struct control *control);
/* The keys of session tickets, as the cluster has them. */
void control_tickets_share(const struct cluster_secrets *secrets, void *control);
void control_certs_stop(struct control *control);
/* Reads their files as soon as the loader is free. */
void control_certs_renew(struct control *control);

/* ---- acme.c ------------------------------------------------------------------------- */

int control_acme_pages(struct control *control);
/* Once the cluster has started, and until it ends. Errors: -ENOMEM, -EIO. */
int control_acme_start(struct control *control);
void control_acme_stop(struct control *control);

/* ---- guards.c --------------------------------------------------------------------------
 */

/* Begins to look after the files and URLs of guards. Errors: -ENOMEM. */
int control_guards_start(struct control *control);
void control_guards_stop(struct control *control);
/* This edge's part of limits that are the region's, as the cluster looks now. */
void control_guards_share(const struct control *control);

/* ---- rescue.c --------------------------------------------------------------------------
 */

void control_rescue_init(struct control *control);
void control_rescue_fini(struct control *control);
/* Fills in plan->rescue, once the cluster has started. Errors: -ENOMEM, -EIO, -EINVAL (logged). */
int control_rescue_equip(struct control *control, struct edge_plan *plan);
/* The view has changed, or whether we are drained. */
void control_rescue_renew(struct control *control);
/* Once a second, with the load of the plan's first n services. */
void control_rescue_weigh(struct control *control, const struct service_load *loads, size_t n);

/* ---- drill_faults.c ------------------------------------------------------------------------ */

int control_drill_open(struct control *control); /* Errors: -ENOMEM. */
/* What the cluster is to hear of a service's capacity: less while a drill cuts it. */
uint32_t control_drill_capacity_rps(const struct control *control,
				    const struct service_conf *service);
/* Of what a drill has left of the whole edge's; 0: it has cut none. */
uint32_t control_drill_busy_permille(const struct control *control);

/* ---- cache.c ---------------------------------------------------------------------------
 */

void control_cache_start(struct control *control);
void control_cache_hand_over(struct control *control); /* the disks, to a successor */
/* The plan's stores are as large as it says from now on. */
void control_cache_taken(struct control *control);

/* ---- purge.c ---------------------------------------------------------------------------
 */

/* Who has waited too long for a disk is told so. Often. */
void control_purge_look(struct control *control);
/* Nobody can be told any more. */
void control_purge_forget(struct control *control);
int control_purge_refuse(char *reterr); /* says CONTROL_UNSETTLED: -EAGAIN */
/* `fn` runs once when all that was purged lasts. */
void control_purge_last(struct control *control, unsigned n_records, control_purged_fn fn,
			void *arg);

/* ---- cluster_purge.c --------------------------------------------------------------------------
 */

/* What the cluster has to know of us as one who purges. *ret_positions: to be freed once the
 * cluster has started. Errors: -ENOMEM. */
int control_events_start(struct control *control, struct cluster_doer *ret_doer,
			 struct cluster_position **ret_positions);
void control_events_forget(struct control *control); /* as control_purge_forget() */
void control_events_stop(struct control *control);   /* when nothing can come any more */

/* ---- load_report.c --------------------------------------------------------------------------
 */

void control_report_rtts(const struct rtt_sample *samples, size_t n, void *arg);
bool service_uses_pool(const struct service_conf *service, const char *pool);
void control_report_services(struct control *control);
/* Once a second: how many requests, how many connections. */
void control_report_start(struct control *control);
