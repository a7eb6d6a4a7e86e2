/* SPDX-License-Identifier: Apache-2.0
 *
 * refresh: keeps zones that we have from primaries as theirs are (RFC 1034 4.3.5): asks when they
 * say that something has changed, and when the SOA's times say so; and lets go of a zone that
 * nobody has confirmed for too long. The control thread's.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/answer/notify_in.h"
#include "gtm/conf/compiled.h"

struct follower;

struct follower_setup {
	struct loop *loop;
	struct mailbox *mailbox;    /* of the control */
	struct errands *toil;       /* where zones are read that have come */
	const _Atomic bool *ending; /* the process */
	/* The i-th zone of the plan is another now; moved. */
	void (*on_zone)(const struct gtm_plan *plan, size_t i, struct zone *zone, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int follower_new(const struct follower_setup *setup, struct follower **ret_follower);
/* After the mailbox was closed, with the errands. NULL is fine. */
void follower_free(struct follower *follower);
struct notify_bell *follower_bell(struct follower *follower);
/* From now on the zones of this plan; each is asked for at once. Errors: -ENOMEM. */
int follower_watch(struct follower *follower, struct gtm_plan *plan);
