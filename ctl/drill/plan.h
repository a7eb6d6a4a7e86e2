/* SPDX-License-Identifier: Apache-2.0
 *
 * plan: what is known before a drill, and whether it may begin. A plan is the answer of a GTM's
 * /drill/plan (docs/internals/drills.md), to which precheck.c has added:
 *
 *     "lease"     the answer of /drill
 *     "ttl_s"     of the name that the clients ask for
 *     "dissent"   {GTM: why} of those that do not see the regions as this one does
 *     "refusals"  {member: why} of targets and observers that would not take part
 *     "settings"  the answer of /drill/settings, with that of one edge as "edge"
 *     "clients"   the URL and the observers
 *
 * and what objectives.h adds.
 *
 * Pure.
 */
#pragma once

#include "ctl/drill/drill_file.h"
#include "ctl/drill/json_read.h"

bool plan_targets(const json_t *plan, const char *member);
bool plan_targets_edges(const json_t *plan);
int64_t plan_baseline_ms(const json_t *plan, const struct drill *drill);

/* Adds "checks": [{"check", "ok", "text"}], the pre-checks and limits. True: all are ok. */
bool plan_check(json_t *plan, const struct drill *drill, int64_t wall_s);
/* Those checks that need only the GTM's own dry run. Returns the text of the first that fails, or
 * NULL. */
const char *plan_check_anew(json_t *plan, const struct drill *drill, int64_t wall_s);
