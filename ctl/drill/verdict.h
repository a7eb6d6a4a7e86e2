/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: computes a drill's pass or fail verdict from the record. Pure.
 */
#pragma once

#include "ctl/drill/measurements.h"

/* The last pre-check: each observer's clients must be served, and some by the target. Otherwise it
 * marks the record inconclusive. */
bool evaluate_baseline(struct record *record);
/* Marks the drill `id` inconclusive if a target's /drill/fault shows an incomplete fault. */
void evaluate_target_fault(struct record *record, const char *id, const json_t *response);
/* Returns true if steering has recovered, traffic shares are within 5 points of the baseline, and
 * at most 5% of the latest requests have failed, for the clients of that kind. */
bool evaluate_recovered(const struct record *record, enum client_kind kind, int64_t now_ms);

/* Returns the report's {"outcome", "reason", "measures", "objectives"}, or NULL without memory. */
json_t *evaluate_verdict(const struct record *record);
