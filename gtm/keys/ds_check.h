/* SPDX-License-Identifier: Apache-2.0
 *
 * ds_check: asks resolvers whether parent zones have the DS that the change of a key waits for, so
 * that nobody has to say it. The control thread's.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct parents;

/* Errors: -ENOMEM. */
int parents_new(struct loop *loop, struct parents **ret_parents);
void parents_free(struct parents *parents); /* NULL is fine */
/* From now on for the zones of this plan, by its `ds_resolvers`. Errors: -ENOMEM: nobody is asked
 * until the next plan. */
int parents_watch(struct parents *parents, struct gtm_plan *plan);
