/* SPDX-License-Identifier: Apache-2.0
 *
 * evaluate: what a record comes to. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

/* The last pre-check: are the clients of each observer served, and some by the target? If not, the
 * record is inconclusive. */
bool judge_baseline(struct record *record);
/* What a target has `said` at /drill/fault after the drill `id`. A fault that has not held proves
 * nothing: the drill is inconclusive then. */
void judge_target(struct record *record, const char *id, const json_t *said);
/* Are steering, the regions' shares of visits, and errors within 5 points of the baseline? */
bool judge_is_steady(const struct record *record, int64_t now_ms);
/* Sets the stamps that follow from the visits. At the end. */
void judge_stamps(struct record *record);
/* How long an outage of all clients would have cost as many visits. */
double judge_outage_ms(const struct record *record);

/* {"outcome", "reason", "measures", "objectives"}, as in the report. NULL: no memory. */
json_t *judge_verdict(const struct record *record);
