/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_out: sends NOTIFY to secondaries (RFC 1996), with retries. The control thread's.
 */
#pragma once

#include "core/event/loop.h"
#include "gtm/conf/compiled.h"

struct notifier;

/* Errors: -ENOMEM. */
int notifier_new(struct loop *loop, struct notifier **ret_notifier);
void notifier_free(struct notifier *notifier); /* NULL is fine */
/* Notifies for the zones that are new since `old_config` (NULL: none), or have another serial. */
void notifier_update(struct notifier *notifier, struct gtm_config *config,
		     const struct gtm_config *old_config);
/* Sends the pending notices again, also if they are acknowledged. */
void notifier_repeat(struct notifier *notifier);
/* Notifies for one changed zone of the configuration that was last passed in. */
void notifier_zone_changed(struct notifier *notifier, struct span zone);
