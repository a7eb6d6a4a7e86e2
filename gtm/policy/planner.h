/* SPDX-License-Identifier: Apache-2.0
 *
 * planner: makes the steering decision from views, latency measurements and operator overrides, and
 * writes the records that this GTM gossips. Pure: the GTM and the simulator drive it alike. One
 * thread at a time.
 *
 *     for each view, each override, and once a second:
 *         if (planner_step(planner, view, moment) == PLANNER_CHANGED)
 *             build a table from planner_decision(planner)
 *         gossip its records
 */
#pragma once

#include "gtm/policy/decision.h"
#include "gtm/policy/overrides.h"

struct pilot;

/* `conf` must outlive the planner and its decisions. The planner continues from `before`, which may
 * be NULL and is not modified; only one of the two may be stepped. Errors: -ENOMEM. */
int pilot_new(const struct steer_conf *conf, const struct pilot *before, struct moment moment,
	      struct pilot **ret_pilot);
void pilot_free(struct pilot *pilot);

/* Returns the number of rows dropped for lack of space. Unconfigured regions are ignored. */
size_t pilot_hear(struct pilot *pilot, const char *region, const struct member_id *from,
		  const struct digest_row *rows, size_t n, mono_t now);
/* Borrowed; the caller may modify it. */
struct orders *pilot_orders(struct pilot *pilot);
/* The addresses to leave out from the next step on. Takes a reference; NULL: none. */
void pilot_set_unreachable(struct pilot *pilot, struct unreachable *unreachable);
const struct survey *pilot_survey(const struct pilot *pilot);

enum pilot_outcome { PILOT_SAME_COURSE = 0, PILOT_NEW_COURSE = 1 };
/* `view` is NULL until there is one. Errors: -ENOMEM; the last decision stays. */
int pilot_step(struct pilot *pilot, struct view *view, struct moment moment);
/* Both exist after the first step, and are borrowed until the next. */
struct course *pilot_course(const struct pilot *pilot);
struct span pilot_note(const struct pilot *pilot, enum note note);
static const enum note pilot_notes[] = { NOTE_ORDERS, NOTE_GATES, NOTE_RESCUE };
/* Adds where the decision sends a service's clients, in the format of flow_add_shares(). */
void pilot_add_shares(struct pilot *pilot, size_t service, double *shares);

/* Saved apart: the first must not be lost, the second changes often, and the third is large. */
enum logbook_part { LOGBOOK_ORDERS, LOGBOOK_GATES, LOGBOOK_LATENCY, N_LOGBOOK_PARTS };
enum { LOGBOOK_MAX_BYTES = 1024 * 1024 * 1024 };
/* Appends to `out`. Errors: -ENOMEM. */
int pilot_write(const struct pilot *pilot, enum logbook_part part, struct moment moment,
		struct buf *out);
/* Loads any part, before the first step. Returns false if the data is invalid. */
bool pilot_recall(struct pilot *pilot, struct span bytes, struct moment moment);
