/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_priv: the state that the planner*.c files share.
 */
#pragma once

#include "cluster/records/rescue_targets.h"
#include "core/base/error.h"
#include "gtm/policy/planner.h"
#include "gtm/policy/spillover.h"

/* Checkpoints of admission limits: one from before any edge fell silent, and its successor. */
enum kept { KEPT_CALM, KEPT_NEXT, N_KEPT };

struct pilot_site { /* one service in one region */
	struct signs signs;
	enum finding finding; /* of this step */
	struct verdict verdict;
	struct ordered ordered;
	uint16_t kept_closed[N_KEPT];
	struct error_rate error_rate;
	struct error_limit errors;
	struct error_status error_status;
	uint8_t forward; /* as in struct rescue_row */
};

struct pilot_service {
	const struct steer_service_conf *conf;
	struct pilot_site *sites; /* owned, like spill.sites; one for each region */
	struct room room;
	region_set known;
	region_set needed; /* by a name that has most of its regions down */
	uint64_t kept_rounds[N_KEPT];
};

struct pilot {
	const struct steer_conf *conf;
	struct survey *survey; /* a reference */
	struct contact contact;
	struct orders orders;
	struct unreachable *unreachable; /* a reference, or NULL */
	struct pilot_service *services;  /* owned */
	struct usage usages[STEER_MAX_REGIONS];
	struct room_whole wholes[STEER_MAX_REGIONS];
	struct course *course; /* a reference */
	struct buf notes[N_NOTES];
	mono_t period_at, clientele_at; /* when each is next due */
	mono_t kept_at;                 /* when CHECKPOINT_NEXT was taken */
	mono_t started_at, errors_at;   /* errors_at: the last planner_limit_errors() */
	bool has_new_forward;           /* since the records were written */
	bool is_note_full[N_NOTES];     /* rows were left out of the last one */
	int64_t turn;                   /* of exploration, at the last review */
	uint64_t orders_said;           /* the revision in the last record */
	struct clientele clientele;
	struct flow flow; /* of the current service */
};

#define EACH_SERVICE(pilot, service)                                                               \
	for (struct pilot_service * (service) = (pilot)->services;                                 \
	     (service) < (pilot)->services + (pilot)->conf->n_services; (service)++)

/* Builds planner->flow for the service. Returns false if it has no steered name. */
bool pilot_model(struct pilot *pilot, const struct pilot_service *service);

/* Makes a copy that has evaluated health and spillover for `view`. It has no decision, and leaves
 * the shared RTT store unchanged. Errors: -ENOMEM; the caller must free the copy then too. */
int pilot_twin(const struct pilot *pilot, struct view *view, struct moment moment,
	       struct pilot **ret_twin);

/* Returns enum planner_outcome. Errors: -ENOMEM. */
int pilot_set_course(struct pilot *pilot);

/* Lowers the ceilings of regions whose requests fail. `view` may be NULL. Errors: -ENOMEM. */
int pilot_limit_errors(struct pilot *pilot, const struct view *view, mono_t now);
/* Adopts a site's error limit from a record, but only if this GTM has just started. */
void pilot_adopt_errors(struct pilot *pilot, struct pilot_site *site, uint32_t shed_permille,
			mono_t now);

/* Errors of both: -ENOMEM, -EMSGSIZE. */
int pilot_pack_rescue(struct pilot *pilot, struct buf *out);
int pilot_pack_gates(struct pilot *pilot, struct buf *out);
/* Adopts the admission limits that are newer in the record. */
void pilot_merge_gates(struct pilot *pilot, struct span note, mono_t now);
/* Logs a warning when a record begins to leave rows out. `msg` names the consequence. */
void pilot_note_rows(struct pilot *pilot, enum note note, size_t n_left_out, const char *msg);
