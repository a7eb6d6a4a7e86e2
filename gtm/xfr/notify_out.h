/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_out: tells secondaries that a zone has changed (RFC 1996), again and again until they say
 * that they have heard. The control thread's.
 */
#pragma once

#include "core/event/loop.h"
#include "gtm/conf/compiled.h"

struct notifier;

/* Errors: -ENOMEM. */
int notifier_new(struct loop *loop, struct notifier **ret_notifier);
void notifier_free(struct notifier *notifier); /* NULL is fine */
/* Of the zones of `plan` that `old_plan` (NULL: none) has not, or with another serial. */
void notifier_tell(struct notifier *notifier, struct gtm_plan *plan,
		   const struct gtm_plan *old_plan);
/* Of one zone of the plan that was told of last, which has changed since. */
void notifier_tell_of(struct notifier *notifier, struct span zone);
