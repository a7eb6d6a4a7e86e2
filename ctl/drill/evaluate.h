/* SPDX-License-Identifier: Apache-2.0
 *
 * evaluate: computes a drill's measures and its pass or fail verdict from the record. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

/* The last pre-check: each observer's clients must be served, and some by the target. Otherwise it
 * marks the record inconclusive. */
bool judge_baseline(struct record *record);
/* Marks the drill `id` inconclusive if a target's /drill/fault shows an incomplete fault. */
void judge_target(struct record *record, const char *id, const json_t *said);
/* Returns true if steering, traffic shares and errors are within 5 points of the baseline. */
bool judge_is_steady(const struct record *record, int64_t now_ms);
/* Sets the stamps that derive from the synthetic requests. Call it when the drill ends. */
void judge_stamps(struct record *record);
/* Returns the length of a full outage that would fail as many requests. */
double judge_outage_ms(const struct record *record);

/* Returns the report's {"outcome", "reason", "measures", "objectives"}, or NULL without memory. */
json_t *judge_verdict(const struct record *record);
