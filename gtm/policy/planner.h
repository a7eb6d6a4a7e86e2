/* SPDX-License-Identifier: Apache-2.0
 *
 * planner: who decides. Views, measurements and operators' orders go in; a course comes out, and
 * notes for the other members. Pure: the GTM and the simulator drive it alike. One thread at a
 * time.
 *
 *     for each view, each order, and once a second:
 *         if (pilot_step(pilot, view, moment) == PILOT_NEW_COURSE)
 *             make a table of pilot_course(pilot)
 *         say its notes
 */
#pragma once

#include "gtm/policy/decision.h"
#include "gtm/policy/overrides.h"

struct pilot;

/* `conf` is borrowed for its life, and that of its courses. It goes on from where `before` is,
 * which may be NULL and stays as it is; only one of the two is to be stepped. Errors: -ENOMEM. */
int pilot_new(const struct steer_conf *conf, const struct pilot *before, struct moment moment,
	      struct pilot **ret_pilot);
void pilot_free(struct pilot *pilot); /* NULL is fine */

/* Returns how many there was no room for. Of a region that is not configured nothing is heard. */
size_t pilot_hear(struct pilot *pilot, const char *region, const struct member_id *from,
		  const struct digest_row *rows, size_t n, mono_t now);
/* Borrowed, to be changed and read. */
struct orders *pilot_orders(struct pilot *pilot);
/* The addresses to leave out from the next step on. Takes a reference; NULL: none. */
void pilot_set_unreachable(struct pilot *pilot, struct unreachable *unreachable);
const struct survey *pilot_survey(const struct pilot *pilot);

enum pilot_outcome { PILOT_SAME_COURSE = 0, PILOT_NEW_COURSE = 1 };
/* `view` is NULL until there is one. Errors: -ENOMEM; the last course stays. */
int pilot_step(struct pilot *pilot, struct view *view, struct moment moment);
/* Both are borrowed until the next step, and there after the first. */
struct course *pilot_course(const struct pilot *pilot);
struct span pilot_note(const struct pilot *pilot, enum note note);
static const enum note pilot_notes[] = { NOTE_ORDERS, NOTE_GATES, NOTE_RESCUE };
/* Where the course sends a service's clients, as flow_add_shares() says it. */
void pilot_add_shares(struct pilot *pilot, size_t service, double *shares);

/* What a next life needs, in parts: the first may not be lost, the second changes often, the third
 * is large. */
enum logbook_part { LOGBOOK_ORDERS, LOGBOOK_GATES, LOGBOOK_LATENCY, N_LOGBOOK_PARTS };
enum { LOGBOOK_MAX_BYTES = 1024 * 1024 * 1024 };
/* Behind what `out` holds. Errors: -ENOMEM. */
int pilot_write(const struct pilot *pilot, enum logbook_part part, struct moment moment,
		struct buf *out);
/* Any part, before the first step. False: it is none. */
bool pilot_recall(struct pilot *pilot, struct span bytes, struct moment moment);
