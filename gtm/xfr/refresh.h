/* SPDX-License-Identifier: Apache-2.0
 *
 * refresh: keeps secondary zones up to date (RFC 1034 4.3.5). It queries the primaries on NOTIFY
 * and by the SOA timers, and expires a zone that none confirms in time. The control thread's.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/answer/notify_in.h"
#include "gtm/conf/compiled.h"

struct follower;

struct follower_setup {
	struct loop *loop;
	struct mailbox *mailbox;    /* the control thread's */
	struct errands *toil;       /* loads transferred zones */
	const _Atomic bool *ending; /* the process is stopping */
	/* Delivers a new version of the i-th zone; moved. */
	void (*on_zone)(const struct gtm_plan *plan, size_t i, struct zone *zone, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int follower_new(const struct follower_setup *setup, struct follower **ret_follower);
/* Call it after the mailbox and the thread pool are closed. NULL is fine. */
void follower_free(struct follower *follower);
struct notify_bell *follower_bell(struct follower *follower);
/* Switches to the zones of this configuration, and refreshes each at once. Errors: -ENOMEM. */
int follower_watch(struct follower *follower, struct gtm_plan *plan);
