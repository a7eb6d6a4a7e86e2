/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: what a GTM knows of drills: the one that runs, the last ones, and the incident flag.
 * Each GTM says its board in a note and merges those of the others. That a drill runs is believed
 * of its own GTM alone; that it has ended, of any, and for good. Pure, but it logs what happens.
 * One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"
#include "daemon/drill/fault_lease.h"
#include "gtm/proximity/rtt_store.h"

enum { BOARD_DRILLS = 16, DRILL_TEXT_BYTES = 121 };

enum drill_text {
	DRILL_ID,
	DRILL_NAME,
	DRILL_OWNER,
	DRILL_TARGET,
	DRILL_FAULT,
	DRILL_PHASE,
	DRILL_GTM,
	DRILL_OUTCOME,
	DRILL_REASON,
	N_DRILL_TEXTS
};
extern const char *const drill_text_keys[N_DRILL_TEXTS];
/* Into DRILL_TEXT_BYTES: cut to fit, with '?' for what cannot be shown. NULL is "". */
void drill_text_set(char *ret_text, const char *text);

struct drill {
	char texts[N_DRILL_TEXTS][DRILL_TEXT_BYTES];
	int64_t began_at_ms, ended_at_ms; /* the latter 0: nobody has ended it */
	bool is_ours;
	mono_t leased_until; /* of another GTM's: for so long we believe in it */
	mono_t ends_at;      /* of ours */
};

struct board {                             /* begins as zeros */
	struct drill drills[BOARD_DRILLS]; /* the newest first */
	size_t n_drills;
	struct incident {
		bool is_open;
		int64_t at_ms; /* the later word holds */
		char reason[DRILL_TEXT_BYTES], by[DRILL_TEXT_BYTES];
	} incident;
};

/* NULL: there is none. Valid until the board changes. */
struct drill *board_find(struct board *board, const char *id);
struct drill *board_running(struct board *board, mono_t now);

/* Of `drill` the texts count. False: another runs, or an incident is open. */
bool board_take(struct board *board, const struct drill *drill, int64_t for_ms,
		struct moment moment);
/* `phase` NULL: as it is. False: it does not run, or is not ours. */
bool drill_renew(struct drill *drill, const char *phase, mono_t now);
/* One that has ended stays as it has. */
void drill_end(struct drill *drill, const char *outcome, const char *reason, struct moment moment);
/* For how long its faults hold from now on; 0: no longer. NULL is fine. */
int64_t drill_fault_lease_ms(const struct drill *drill, mono_t now);

void board_flag(struct board *board, struct incident incident, struct moment moment);
/* Ends ours if it has to end: with time, and after any change. */
void board_review(struct board *board, struct moment moment);

/* What a GTM has said; `teller`: its name, if it is another and lives, else NULL. */
void board_hear_drill(struct board *board, const struct drill *heard, const char *teller,
		      mono_t now);
void board_hear_incident(struct board *board, const struct incident *heard);

/* ---- registry_json.c ---- */

/* Behind what `out` holds; it fits a note. */
void board_pack(const struct board *board, struct buf *out);
/* Hears all that is sound in a note. */
void board_merge(struct board *board, struct span note, const char *teller, mono_t now);
/* The same of our last life's note. A lease does not outlive its process: what ran is aborted. */
void board_recall(struct board *board, struct span note, struct moment moment);
/* {"drill":…, "incident":…, "history":[…]}. Owned by the caller. */
json_t *board_to_json(struct board *board, mono_t now);
