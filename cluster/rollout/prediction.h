/* SPDX-License-Identifier: Apache-2.0
 *
 * prediction: counts the effects that a revision would have on a member's traffic, adds up the
 * members' reports, and words them (docs/internals/rollout-prediction.md). Any one thread.
 */
#pragma once

#include "core/base/json.h"

enum { PREDICTION_MAX_EFFECTS = 100, PREDICTION_TEXT_BYTES = 320 };

enum effect_kind {
	EFFECT_LOSS, /* served now, but not afterwards; with real traffic, it stops a rollout */
	EFFECT_NEEDS_EDGES, /* on a GTM: a loss, unless the revision also changes the edges */
	EFFECT_WARNING,     /* still served, but probably a mistake */
	EFFECT_UNKNOWN,     /* could not be evaluated */
	EFFECT_CHANGE,
	N_EFFECT_KINDS,
};

/* Starts as zeros, with a `unit`. */
struct prediction {
	const char *unit;   /* "requests" or "queries" */
	bool changes_edges; /* for prediction_merge(), which resolves EFFECT_NEEDS_EDGES */
	double total, weight;
	size_t n_sampled, n_synthetic, n_omitted, n_effects[N_EFFECT_KINDS];
	json_t *effects; /* by text */
	bool has_failed; /* for lack of memory */
};

/* Begins an entry that stands for `weight` requests; 0: a synthetic one. */
void prediction_begin(struct prediction *prediction, double weight);
/* Notes an effect on the current entry. All text must come from the configuration. With a subject,
 * it reads "SUBJECT: 12% of requests TEXT", and with NULL, "TEXT (12% of requests)". */
__attribute__((format(printf, 4, 5))) void prediction_add(struct prediction *prediction,
							  enum effect_kind kind,
							  const char *subject, const char *fmt,
							  ...);
/* The same for a `share` (above 0, up to 1) of the entry's requests, as with a traffic split. */
__attribute__((format(printf, 5, 6))) void prediction_add_share(struct prediction *prediction,
								double share, enum effect_kind kind,
								const char *subject,
								const char *fmt, ...);
/* Notes an EFFECT_LOSS or EFFECT_NEEDS_EDGES that stops a rollout even without recent traffic.
 * Call it before the synthetic entries, which may fill the report. */
void prediction_refuse(struct prediction *prediction, enum effect_kind kind, const char *subject,
		       const char *text);
/* Adds a member's report, which may be invalid. */
void prediction_merge(struct prediction *prediction, const json_t *report, const char *member);
/* Frees the counts, and returns the report: {unit, total, sampled, synthetic, omitted, effects:
 * [{kind, subject, effect, count, stops, text, members}]}, the worst first. NULL: out of memory. */
json_t *prediction_finish(struct prediction *prediction);

/* Adds an effect that has no share of the traffic to a member's report, which may be NULL. */
__attribute__((format(printf, 3, 4))) void prediction_append(json_t *report, enum effect_kind kind,
							     const char *fmt, ...);

/* Notes in a member's report, which may be NULL, that the revision fails with `error` while `key`
 * waits for a restart. Takes the reference to `error`, a string. */
void prediction_require(json_t *report, const char *key, json_t *error);
/* The error of the first such key in the array `restart_needed`, borrowed; NULL: none. */
const char *prediction_unmet(const json_t *report, const json_t *restart_needed);

/* The text of the largest loss of real traffic in a report; NULL: none. */
const char *prediction_loss(const json_t *report);
/* Likewise for EFFECT_NEEDS_EDGES, if there is no other loss. */
const char *prediction_needs_edges(const json_t *report);
