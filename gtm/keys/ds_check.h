/* SPDX-License-Identifier: Apache-2.0
 *
 * ds_check: polls resolvers for the parent's DS record that a KSK rollover waits for, so that no
 * operator has to confirm it. Control thread only.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct parents;

/* Errors: -ENOMEM. */
int parents_new(struct loop *loop, struct parents **ret_parents);
void parents_free(struct parents *parents); /* accepts NULL */
/* Uses the zones and `ds_resolvers` of `config`. -ENOMEM stops polling until the next call. */
int parents_watch(struct parents *parents, struct gtm_plan *plan);
