/* SPDX-License-Identifier: Apache-2.0
 *
 * wait_queue: requests that wait because every origin of their pool is at max_connections.
 *
 * Each worker has a queue per pool. The workers share the number of waiters and the list of
 * non-empty queues. When a request ends on any worker, only the queue with the oldest waiter is
 * woken. It serves as many waiters as it can and, once empty, wakes the next. Freed capacity is
 * thus used after one message between threads, first come first served, without a thundering herd.
 * Capacity from a recovered origin or a raised limit is found within WAIT_QUEUE_POLL_MS.
 *
 * A queue belongs to its worker's thread. Any thread may call wait_queue_shared_*().
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/event/mailbox.h"

enum { WAIT_QUEUE_POLL_MS = 50 };

struct wait_queue;
struct wait_queue_shared;

/* The caller gets one reference. Errors: -ENOMEM. */
int wait_queue_shared_new(struct wait_queue_shared **ret_shared);
struct wait_queue_shared *wait_queue_shared_ref(struct wait_queue_shared *shared);
void wait_queue_shared_unref(struct wait_queue_shared *shared); /* accepts NULL */
uint32_t wait_queue_shared_length(const struct wait_queue_shared *shared);

struct wait_queue_setup {
	struct wait_queue_shared *shared; /* a reference is taken */
	struct mailbox *mailbox;          /* the worker's; borrowed for the queue's life */
	uint32_t max;                     /* waiters over all workers */
	int64_t timeout_ms;
};
int wait_queue_new(const struct wait_queue_setup *setup,
		   struct wait_queue **ret_queue); /* Errors: -ENOMEM */
void wait_queue_free(struct wait_queue *queue);    /* must be empty; accepts NULL */

/* Embedded in the waiter, which sets the last four fields. */
struct wait_queue_entry {
	TAILQ_ENTRY(wait_queue_entry) link;
	struct wait_queue *queue; /* NULL: not waiting */
	mono_t since;
	bool restricted; /* accepts only some origins, so later entries may overtake it */
	/* Either picks an origin, leaves the queue and returns true, or stays queued. */
	bool (*on_capacity)(void *arg);
	void (*on_timeout)(void *arg); /* the entry has already left the queue */
	void *arg;
};

enum wait_queue_outcome { WAIT_QUEUE_ADDED = 0, WAIT_QUEUE_FULL = 1 };
/* Appends the entry. Neither callback runs inside this call. */
int wait_queue_enter(struct wait_queue *queue, struct wait_queue_entry *entry);
void wait_queue_leave(struct wait_queue_entry *entry); /* no-op if not waiting */
/* Returns true if an unrestricted entry waits on any worker. New requests must queue behind it. */
bool wait_queue_has_backlog(const struct wait_queue *queue);
/* Call this when a request to one of the pool's origins has ended. */
void wait_queue_signal(struct wait_queue *queue);
