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

enum { QUEUE_LOOK_MS = 50 };

struct queue;
struct queue_hall;

/* The caller gets one reference. Errors: -ENOMEM. */
int queue_hall_new(struct queue_hall **ret_hall);
struct queue_hall *queue_hall_ref(struct queue_hall *hall);
void queue_hall_unref(struct queue_hall *hall); /* accepts NULL */
uint32_t queue_hall_waiting(const struct queue_hall *hall);

struct queue_setup {
	struct queue_hall *hall; /* a reference is taken */
	struct mailbox *mailbox; /* the worker's; borrowed for the queue's life */
	uint32_t max;            /* waiters over all workers */
	int64_t timeout_ms;
};
int queue_new(const struct queue_setup *setup, struct queue **ret_queue); /* Errors: -ENOMEM */
void queue_free(struct queue *queue); /* must be empty; accepts NULL */

/* Embedded in the waiter, which sets the last four fields. */
struct queue_place {
	TAILQ_ENTRY(queue_place) link;
	struct queue *queue; /* NULL: not waiting */
	mono_t since;
	bool choosy; /* accepts only some origins, so later entries may overtake it */
	/* Either picks an origin, leaves the queue and returns true, or stays queued. */
	bool (*on_seat)(void *arg);
	void (*on_late)(void *arg); /* the entry has already left the queue */
	void *arg;
};

enum queue_outcome { QUEUE_WAITS = 0, QUEUE_FULL = 1 };
/* Appends the entry. Neither callback runs inside this call. */
int queue_enter(struct queue *queue, struct queue_place *place);
void queue_leave(struct queue_place *place); /* no-op if not waiting */
/* Returns true if an unrestricted entry waits on any worker. New requests must queue behind it. */
bool queue_has_line(const struct queue *queue);
/* Call this when a request to one of the pool's origins has ended. */
void queue_seat_freed(struct queue *queue);
