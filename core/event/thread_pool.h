/* SPDX-License-Identifier: Apache-2.0
 *
 * thread_pool: threads for what may wait for a disk, so that a loop never does. They begin when
 * they are first needed. An errand is run on one of them, then comes back to the loop by mail. Each
 * loop that needs them has its own.
 */
#pragma once

#include "core/event/mailbox.h"

/* Embedded in what it is about. */
struct errand {
	TAILQ_ENTRY(errand) link;
	void (*run)(struct errand *errand); /* on another thread */
	/* Whose it is, by a hash, and about how much work, in the sender's measure: who has sent
	 * little does not wait for all that another has sent. Cost 0: as they come. */
	uint64_t client, cost;
	uint64_t turn;    /* for thread_pool.c */
	struct mail mail; /* its fn follows, on the loop's thread: it owns the errand */
};

struct errands;

/* The mailbox is the loop's. Errors: -ENOMEM. */
int errands_new(struct mailbox *mailbox, struct errands **ret_errands);
/* For what takes CPU instead: one thread, which steps back behind all others. */
int errands_new_toil(struct mailbox *mailbox, struct errands **ret_errands);
/* Waits for those that run; those that wait are not run, and their mails come as dropped. Before
 * the mailbox is closed. NULL is fine. */
void errands_free(struct errands *errands);
/* Moved. Errors: -EAGAIN: there is no thread, and none can be made; then it stays the caller's. */
int errands_send(struct errands *errands, struct errand *errand);
