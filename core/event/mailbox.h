/* SPDX-License-Identifier: Apache-2.0
 *
 * mailbox: messages between threads: a mutex, a queue and an eventfd, drained once per turn.
 *
 * A mail is embedded in the message's struct. Posting moves it: fn runs on the receiver's thread,
 * and then owns the message. The mails of one sender arrive in order.
 */
#pragma once

#include <pthread.h>

#include "core/event/loop.h"

struct mail {
	STAILQ_ENTRY(mail) link;
	/* Runs on the receiver's thread, and owns the mail. `dropped`: the mailbox was closed
	 * first, so only free the message. */
	void (*fn)(struct mail *mail, bool dropped);
};

struct mailbox {
	pthread_mutex_t lock;
	STAILQ_HEAD(, mail) queue;
	struct loop *loop;
	struct loop_io io;
	int fd;
	bool closed;
};

/* The loop's thread, or before it runs. Errors: -errno. */
int mailbox_open(struct mailbox *mailbox, struct loop *loop);
/* Drops queued mails and all later ones. The loop's thread, or after it has ended. */
void mailbox_close(struct mailbox *mailbox);
void mailbox_post(struct mailbox *mailbox, struct mail *mail); /* any thread; moved */
