/* SPDX-License-Identifier: Apache-2.0
 *
 * control_priv: what control.c (the life of the process), zones.c (what is served),
 * steering.c (what is decided), saved_state.c (what is kept of that), steered_signing.c (its
 * steered names' signatures) and reload.c (another configuration) share.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/thread_pool.h"
#include "core/log/log.h"
#include "gtm/control/control.h"
#include "gtm/keys/ds_check.h"
#include "gtm/keys/resign_timer.h"
#include "gtm/worker/worker.h"
#include "gtm/xfr/notify_out.h"
#include "gtm/xfr/refresh.h"
#include "gtm/xfr/zone_changes.h"

enum control_metric {
	METRIC_TABLES,
	METRIC_CUT_OFF,
	METRIC_SITES_DOWN,
	METRIC_SITES_SPILLED,
	METRIC_NETWORKS,
	METRIC_TRIALS,
	METRIC_ROWS_DROPPED,
	CONTROL_METRIC_N
};

struct control {
	uint32_t kind;
	struct daemon daemon;
	struct loop *loop;      /* the daemon's */
	struct gtm_plan *first; /* what cannot change without a restart is read from it */
	struct gtm_plan *plan;
	struct buf refused_included; /* as plan->included, of the last reload if it was refused */
	struct gtm_world *world;
	struct pilot *pilot;           /* owned; of `plan` */
	struct loop_task steer_task;   /* steps it after a view */
	struct loop_timer steer_timer; /* and each second */
	bool lacks_table;              /* of its course */
	json_t *warnings;              /* owned; of the last check: message -> is logged */
	mono_t warnings_at;            /* the next check */
	uint64_t orders_saved;         /* their revision */
	uint64_t gates_saved;          /* their hash */
	mono_t gates_at;               /* when that is compared next */
	mono_t logbook_at;             /* when it is written next */
	/* Owned: what takes long with zones, one after the other on a thread of its own: reading a
	 * configuration, zones of primaries, signatures. Who has work for it sends it an errand. */
	struct errands *toil;
	struct state_writer *state_writer; /* of the logbook */
	_Atomic bool ending;               /* whoever toils gives up */
	struct zone_changes *changes;      /* owned */
	struct refresher *refresher;       /* owned */
	struct notifier *notifier;         /* owned */
	struct follower *follower;         /* owned */
	struct parents *parents;           /* owned */
	struct control_probes *probes;     /* owned */
	struct control_drill *drill;       /* owned */
	struct acme_board acme_board;
	struct overlay *overlay; /* a reference: what it asks of us; NULL: nothing */
};

#define CONTROL_KIND OBJ_KIND('g', 'c', 't', 'l')

/* ---- zones.c ------------------------------------------------------------------------ */

/* From the present plan and course, for all workers. Errors: -ENOMEM, -EIO. */
int control_renew_world(struct control *control);
/* Errors: -ENOMEM. */
int control_open_zones(struct control *control);
/* After the plan was changed: signatures and zones of primaries are those of the new one. */
void control_watch_zones(struct control *control);

/* ---- steering.c ------------------------------------------------------------------------ */

/* A pilot for the present plan, who goes on from the last one or from the disk, and a world.
 * Errors: -ENOMEM, -EIO; the last ones stay. */
int control_renew_pilot(struct control *control);
/* warnings.c. Call at least once a second. */
void control_log_warnings(struct control *control);
void gtm_view_changed(void *control);
void control_on_digest(const char *region, const struct member_id *from,
		       const struct digest_row *rows, size_t n, void *arg);

/* ---- gauges.c ----------------------------------------------------------------------- */

void gtm_write_gauges(struct metric_sheet *sheet, void *control);

/* ---- saved_state.c ---------------------------------------------------------------------- */

/* Of a file for our next life, into SMALL_FILE_PATH_MAX. False: there is no place, or it is our
 * successor's. */
bool control_state_path(const struct control *control, const char *name, char *ret_path);
/* What goes wrong in these is logged. */
void control_read_logbook(struct control *control);
/* Writes what is due. */
void control_keep_logbook(struct control *control);
/* Writes all, and frees `state_writer`. */
void control_close_logbook(struct control *control);

/* ---- steered_signing.c -------------------------------------------------------------------------
 */

/* If it is time, the signatures of steered names are made anew; the answers follow. */
void control_look_at_book(struct control *control);

/* ---- drill.c ------------------------------------------------------------------------ */

int control_open_drills(struct control *control); /* Errors: -ENOMEM. */
/* With each view, and each second. */
void control_review_drills(struct control *control);

/* ---- acme.c ------------------------------------------------------------------------- */

/* The view is another; what comes of it is in the world of the next step. */
void control_review_challenges(struct control *control);
/* For the plan's present zones: a reference, or NULL. */
struct overlay *control_overlay(struct control *control);
void control_close_challenges(struct control *control);

/* ---- probes.c ----------------------------------------------------------------------- */

/* Errors: -ENOMEM. */
int control_open_probes(struct control *control);
void control_close_probes(struct control *control);
/* The plan or the view is another. */
void control_review_probes(struct control *control);
void control_review_probes_now(struct control *control);

/* ---- sockets.c ---------------------------------------------------------------------- */

/* Of all workers; the array is the caller's. Errors: those of sock_get(), which are logged, and
 * faults of the plan's configuration. */
int control_get_sockets(struct control *control, const struct gtm_plan *plan,
			struct port_socket **ret_sockets);
/* The queue of gtm/transport/tcp_handover.h, or HANDOVER_NONE: no successor can come. Errors: those
 * of sock_get(), which are logged. */
int control_get_handover(struct control *control, int *ret_fd);
/* Those of the present plan, to the workers. Errors: those of worker_set_sockets(). */
int control_deal_sockets(struct control *control, const struct port_socket *sockets);

/* ---- reload.c ----------------------------------------------------------------------- */

extern const struct reload_program gtm_reload_program;
