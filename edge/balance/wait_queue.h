/* SPDX-License-Identifier: Apache-2.0
 *
 * wait_queue: requests that wait because every origin of their pool has as many in hand as it may.
 *
 * Each worker has a queue for each of its pools. What workers share of a pool is a hall: how many
 * wait, and where. Whoever gives a seat back, on any worker, wakes one worker: the one whose first
 * has waited longest. It takes what there is for as many as it can and, when nobody is left there,
 * wakes the next. So a free seat is taken one message between threads later, nobody is woken in
 * vain by the dozen, and the first that came are the first served. Room that comes about otherwise,
 * when an origin comes up or gets a higher limit, is found within QUEUE_LOOK_MS.
 *
 * A queue is its worker's; the hall's functions are for any thread.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/event/mailbox.h"

enum { QUEUE_LOOK_MS = 50 };

struct queue;
struct queue_hall;

/* One reference, the caller's. Errors: -ENOMEM. */
int queue_hall_new(struct queue_hall **ret_hall);
struct queue_hall *queue_hall_ref(struct queue_hall *hall);
void queue_hall_unref(struct queue_hall *hall); /* NULL is fine */
uint32_t queue_hall_waiting(const struct queue_hall *hall);

struct queue_setup {
	struct queue_hall *hall; /* a reference is taken */
	struct mailbox *mailbox; /* the worker's; borrowed for the queue's life */
	uint32_t max;            /* so many may wait, in all workers together */
	int64_t timeout_ms;
};
int queue_new(const struct queue_setup *setup, struct queue **ret_queue); /* Errors: -ENOMEM */
void queue_free(struct queue *queue); /* nobody may wait in it; NULL is fine */

/* One who waits; part of the waiter. Set the last four, the rest is the queue's. */
struct queue_place {
	TAILQ_ENTRY(queue_place) link;
	struct queue *queue; /* NULL: it does not wait */
	mono_t since;
	bool choosy; /* not any origin will do: those behind need not wait for it */
	/* There may be a seat. Takes it, leaves the queue and returns true; or stays. */
	bool (*on_seat)(void *arg);
	void (*on_late)(void *arg); /* waited for as long as it may; it has left the queue */
	void *arg;
};

enum queue_outcome { QUEUE_WAITS = 0, QUEUE_FULL = 1 };
/* At the end. Neither function is called from inside. */
int queue_enter(struct queue *queue, struct queue_place *place);
void queue_leave(struct queue_place *place); /* who does not wait is fine */
/* Does anybody wait, on any worker, for whatever seat comes? Then who comes now is behind him. */
bool queue_has_line(const struct queue *queue);
/* An origin of the pool has one less in hand. */
void queue_seat_freed(struct queue *queue);
