/* SPDX-License-Identifier: Apache-2.0
 *
 * ds_check: polls resolvers for the parent's DS record that a KSK rollover waits for, so that no
 * operator has to confirm it. Control thread only.
 */
#pragma once

#include "gtm/conf/compiled.h"

struct ds_check;

/* Errors: -ENOMEM. */
int ds_check_new(struct loop *loop, struct ds_check **ret_check);
void ds_check_free(struct ds_check *check); /* accepts NULL */
/* Uses the zones and `ds_resolvers` of `config`. -ENOMEM stops polling until the next call. */
int ds_check_watch(struct ds_check *check, struct gtm_config *config);
