/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_changes: zones that become others one by one, while the rest stay as they are. Workers get
 * one new set for all that came within a tenth of a second: with ten thousand zones a set is much
 * to make. The control thread's.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct zone_changes;

/* `on_zones` gets the zones of the plan with what has changed; a reference is moved. Errors:
 * -ENOMEM. */
int zone_changes_new(struct loop *loop, void (*on_zones)(struct zone_set *zones, void *arg),
		     void *arg, struct zone_changes **ret_changes);
void zone_changes_free(struct zone_changes *changes); /* NULL is fine */
/* From now on those of this plan; what is not served yet is forgotten. Errors: -ENOMEM: changes are
 * dropped until the next plan. */
int zone_changes_watch(struct zone_changes *changes, struct gtm_plan *plan);
/* The i-th zone of `plan` is another now: moved. Nothing happens if another plan has come since. */
void zone_changes_add(struct zone_changes *changes, const struct gtm_plan *plan, size_t i,
		      struct zone *zone);
