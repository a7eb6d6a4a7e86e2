/* SPDX-License-Identifier: Apache-2.0
 *
 * control_priv: the state of the GTM's control thread, and the functions that its files share. All
 * run on that thread.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/thread_pool.h"
#include "core/log/log.h"
#include "gtm/conf/compiled.h"
#include "gtm/control/control.h"
#include "gtm/keys/ds_check.h"
#include "gtm/keys/resign_timer.h"
#include "gtm/policy/planner.h"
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
	struct gtm_plan *first; /* for settings that need a restart */
	struct gtm_plan *plan;
	struct buf refused_included; /* as config->included, of the last reload if it was refused */
	struct gtm_world *world;
	struct pilot *pilot;           /* owned; for `config` */
	struct loop_task steer_task;   /* runs it after a new view */
	struct loop_timer steer_timer; /* and once a second */
	bool lacks_table;              /* the table must be rebuilt */
	json_t *warnings;              /* owned; of the last check: message -> is logged */
	mono_t warnings_at;            /* the next check */
	uint64_t orders_saved;         /* revision last saved */
	uint64_t gates_saved;          /* hash last saved */
	mono_t gates_at;               /* the next comparison */
	mono_t logbook_at;             /* the next full save */
	/* Owned. One thread for slow jobs: reloads, loading transferred zones, signing. */
	struct errands *toil;
	_Atomic bool ending;           /* the running job should give up */
	struct zone_changes *changes;  /* owned */
	struct refresher *refresher;   /* owned */
	struct notifier *notifier;     /* owned */
	struct follower *follower;     /* owned */
	struct parents *parents;       /* owned */
	struct control_probes *probes; /* owned */
	struct control_drill *drill;   /* owned */
	struct acme_board acme_board;
	struct overlay *overlay; /* a reference: the ACME challenge records, or NULL */
};

#define CONTROL_KIND OBJ_KIND('g', 'c', 't', 'l')

/* ---- zones.c --------------------------------------------------------------------------------- */

/* Rebuilds the steering table, and sends it and the zones to the workers. Errors: -ENOMEM, -EIO. */
int control_renew_world(struct control *control);
/* Errors: -ENOMEM. */
int control_open_zones(struct control *control);
/* Points re-signing, zone transfers, DS checks and probes at the current configuration. */
void control_watch_zones(struct control *control);

/* ---- steering.c ------------------------------------------------------------------------------ */

struct moment control_moment(const struct control *control);
/* Runs the planner now, updates the answers and publishes the results. */
void control_steer(struct control *control);
/* Creates the planner and the table for the current configuration, from the previous planner or the
 * saved state. Errors: -ENOMEM, -EIO; the previous ones stay in use. */
int control_renew_pilot(struct control *control);
void gtm_view_changed(void *control);
void control_on_digest(const char *region, const struct member_id *from,
		       const struct digest_row *rows, size_t n, void *arg);

/* ---- admin*.c, overview.c, gauges.c ---------------------------------------------------------- */

/* These three register routes. Errors: those of admin_page(). */
int gtm_admin_pages(struct admin *admin, struct control *control);
int dnssec_page(struct admin *admin, struct control *control);
int override_page(struct admin *admin, struct control *control);
void drill_settings_answer(struct admin_request *request, void *control);
json_t *gtm_overview(void *control); /* owned by the caller; NULL: out of memory */
void gtm_write_gauges(struct metric_sheet *sheet, void *control);

/* ---- saved_state.c --------------------------------------------------------------------------- */

/* Writes a state file's path into SMALL_FILE_PATH_MAX bytes. False if there is no directory for it,
 * or a successor owns the files. */
bool control_state_path(const struct control *control, const char *name, char *ret_path);
/* These three log their errors. */
void control_read_logbook(struct control *control);
/* Writes the parts that are due. */
void control_keep_logbook(struct control *control);
/* Writes all parts, and waits for the disk. */
void control_close_logbook(struct control *control);

/* ---- steered_signing.c ----------------------------------------------------------------------- */

/* Starts re-signing the steered names if that is due. The answers change when it has finished. */
void control_look_at_book(struct control *control);

/* ---- drill.c --------------------------------------------------------------------------------- */

/* The running and past drills, and the incident flag. Owned by the caller. */
json_t *control_drills_json(const struct control *control);
int control_open_drills(struct control *control); /* Errors: -ENOMEM. */
/* Call with each view, and once a second. */
void control_review_drills(struct control *control);

/* ---- acme.c ---------------------------------------------------------------------------------- */

/* Call with each view. The next steering step serves the changes. */
void control_review_challenges(struct control *control);
/* The challenge records for the current zones: a reference, or NULL. */
struct overlay *control_overlay(struct control *control);
void control_close_challenges(struct control *control);

/* ---- probes.c -------------------------------------------------------------------------------- */

/* This member's probe results. Owned by the caller. */
json_t *control_probes_json(const struct control *control);
/* As address_health_to_json(). */
json_t *control_addresses_json(const struct control *control);
/* Errors: -ENOMEM. */
int control_open_probes(struct control *control);
void control_close_probes(struct control *control);
/* Call when the configuration or the view has changed. */
void control_review_probes(struct control *control);
void control_review_probes_now(struct control *control);

/* ---- sockets.c ------------------------------------------------------------------------------- */

/* Binds the sockets of all workers; the caller frees the array. Errors: those of sock_get(), which
 * are logged and added to the configuration's errors. */
int control_get_sockets(struct control *control, const struct gtm_plan *plan,
			struct port_socket **ret_sockets);
/* The socket of gtm/transport/tcp_handover.h, or HANDOVER_NONE if binary upgrades are off. Errors:
 * those of sock_get(), which are logged. */
int control_get_handover(struct control *control, int *ret_fd);
/* Gives each worker its sockets. Errors: those of gtm_worker_set_sockets(). */
int control_deal_sockets(struct control *control, const struct port_socket *sockets);

/* ---- reload.c -------------------------------------------------------------------------------- */

extern const struct reload_program gtm_reload_program;
