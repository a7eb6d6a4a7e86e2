/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_priv: what the pilot's files share: planner.c (a step), planner_decision.c (its result),
 * planner_admission.c (agreeing with other GTMs), planner_errors.c (failed requests),
 * planner_rescue.c (advice to edges) and planner_state.c.
 */
#pragma once

#include "cluster/records/rescue_targets.h"
#include "core/base/error.h"
#include "gtm/policy/planner.h"
#include "gtm/policy/spillover.h"

/* Gates as they were: before any edge fell silent, and those that will take their place. */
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
	struct pilot_site *sites; /* owned, as room.sites are; one a region */
	struct room room;
	region_set known;
	region_set needed; /* by a name, most of whose regions are down */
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
	mono_t period_at, clientele_at; /* the next */
	mono_t kept_at;                 /* KEPT_NEXT */
	mono_t started_at, errors_at;   /* the latter: of the last pilot_limit_errors() */
	bool has_new_forward;           /* since the notes were written */
	bool is_note_full[N_NOTES];     /* rows were left out of the last one */
	int64_t turn;                   /* of trials, at the last review */
	uint64_t orders_said;           /* their revision */
	struct clientele clientele;
	struct flow flow; /* of the service at hand */
};

#define EACH_SERVICE(pilot, service)                                                               \
	for (struct pilot_service * (service) = (pilot)->services;                                 \
	     (service) < (pilot)->services + (pilot)->conf->n_services; (service)++)

/* Makes pilot->flow the service's. False: it has no name. */
bool pilot_model(struct pilot *pilot, const struct pilot_service *service);

/* A copy that has judged this view and made room, but has set no course and left the measurements,
 * which both share, as they are. Errors: -ENOMEM; a twin is to be freed then, too. */
int pilot_twin(const struct pilot *pilot, struct view *view, struct moment moment,
	       struct pilot **ret_twin);

/* Returns enum pilot_outcome. Errors: -ENOMEM. */
int pilot_set_course(struct pilot *pilot);

/* Lowers the ceilings of regions whose requests fail. `view` may be NULL. Errors: -ENOMEM. */
int pilot_limit_errors(struct pilot *pilot, const struct view *view, mono_t now);
/* What a note says of a site. Only a GTM that has just started takes it over. */
void pilot_adopt_errors(struct pilot *pilot, struct pilot_site *site, uint32_t shed_permille,
			mono_t now);

/* Errors of both: -ENOMEM, -EMSGSIZE. */
int pilot_pack_rescue(struct pilot *pilot, struct buf *out);
int pilot_pack_gates(struct pilot *pilot, struct buf *out);
/* Takes the gates that are newer in a note. */
void pilot_merge_gates(struct pilot *pilot, struct span note, mono_t now);
/* Logs a warning when a note begins to leave rows out. `msg` names the consequence. */
void pilot_note_rows(struct pilot *pilot, enum note note, size_t n_left_out, const char *msg);
