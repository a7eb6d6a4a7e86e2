/* SPDX-License-Identifier: Apache-2.0
 *
 * wait_queue: a list of entries with one timer, and a shared, briefly locked list of queues.
 *
 * No wake-up is lost: a waiter is counted before the first entry checks for capacity again, and
 * capacity is released before that count is read.
 */
#include "edge/balance/wait_queue.h"

#include <stdatomic.h>

#include "core/base/error.h"
#include "core/base/obj.h"

#define HALL_KIND  OBJ_KIND('h', 'a', 'l', 'l')
#define QUEUE_KIND OBJ_KIND('q', 'u', 'e', 'u')

LIST_HEAD(queue_list, queue);

struct queue_hall {
	uint32_t kind;
	_Atomic uint32_t n_refs;
	_Atomic uint32_t n_waiting;
	_Atomic uint32_t n_in_line;
	pthread_mutex_t lock;     /* guards `queues` and the marked fields of each queue */
	struct queue_list queues; /* the non-empty ones */
};

struct queue {
	uint32_t kind;
	struct queue_setup setup;
	TAILQ_HEAD(, queue_place) places; /* oldest first */
	uint32_t n_choosy;
	struct loop_timer timer;
	struct loop_task task;
	struct mail mail;
	/* Guarded by the shared lock. */
	LIST_ENTRY(queue) link;
	int64_t since_ns; /* of the first entry */
	bool first_is_choosy;
	bool listed;
	bool rung; /* `mail` or `task` is pending */
	bool left; /* the pending mail releases the memory */
};

/* ---- shared state ---- */

int queue_hall_new(struct queue_hall **ret_hall)
{
	struct queue_hall *hall = OBJ_NEW(struct queue_hall, HALL_KIND);

	if (!hall)
		return err_new(-ENOMEM);
	atomic_store_explicit(&hall->n_refs, 1, memory_order_relaxed);
	pthread_mutex_init(&hall->lock, NULL);
	LIST_INIT(&hall->queues);
	*ret_hall = hall;
	return 0;
}

struct queue_hall *queue_hall_ref(struct queue_hall *hall)
{
	MUST(atomic_fetch_add_explicit(&hall->n_refs, 1, memory_order_relaxed) > 0);
	return hall;
}

void queue_hall_unref(struct queue_hall *hall)
{
	if (!hall || atomic_fetch_sub_explicit(&hall->n_refs, 1, memory_order_acq_rel) > 1)
		return;
	MUST(LIST_EMPTY(&hall->queues));
	pthread_mutex_destroy(&hall->lock);
	OBJ_FREE(hall);
}

uint32_t queue_hall_waiting(const struct queue_hall *hall)
{
	return atomic_load_explicit(&hall->n_waiting, memory_order_relaxed);
}

/* ---- waking ---- */

/* Marks and returns the queue with the oldest waiter, among those without a pending wake-up. */
static struct queue *longest_ring(struct queue_hall *hall)
{
	struct queue *queue, *longest = NULL;

	pthread_mutex_lock(&hall->lock);
	LIST_FOREACH (queue, &hall->queues, link) {
		if (!queue->rung && (!longest || queue->since_ns < longest->since_ns))
			longest = queue;
	}
	if (longest)
		longest->rung = true;
	pthread_mutex_unlock(&hall->lock);
	return longest;
}

/* `local` is the calling thread's queue. */
static void wake_longest(struct queue *own)
{
	struct queue *longest = longest_ring(own->setup.hall);

	if (longest == own)
		loop_defer_soon(own->setup.mailbox->loop, &own->task);
	else if (longest)
		mailbox_post(longest->setup.mailbox, &longest->mail);
}

void queue_seat_freed(struct queue *queue)
{
	if (atomic_load(&queue->setup.hall->n_waiting))
		wake_longest(queue);
}

static void queue_serve(struct queue *queue)
{
	bool empty = TAILQ_EMPTY(&queue->places), taken = false, stays = false;
	struct queue_place *place, *next;

	TAILQ_FOREACH_SAFE (place, &queue->places, link, next) {
		if (stays && queue->n_choosy == 0)
			break;
		if (stays && !place->choosy)
			continue;
		if (place->on_seat(place->arg))
			taken = true;
		else
			stays |= !place->choosy;
	}
	/* A blocked entry proves that no capacity is left. */
	if (!stays && (taken || empty))
		queue_seat_freed(queue);
}

static void on_task(void *arg)
{
	struct queue *queue = OBJ_CAST(struct queue, arg, QUEUE_KIND);

	pthread_mutex_lock(&queue->setup.hall->lock);
	queue->rung = false;
	pthread_mutex_unlock(&queue->setup.hall->lock);
	queue_serve(queue);
}

static void queue_drop(struct queue *queue)
{
	queue_hall_unref(queue->setup.hall);
	OBJ_FREE(queue);
}

/* `dropped`: the worker has ended, and this may run on any thread. */
static void on_mail(struct mail *mail, bool dropped)
{
	struct queue *queue = CONTAINER_OF(mail, struct queue, mail);

	pthread_mutex_lock(&queue->setup.hall->lock);
	queue->rung = false;
	bool left = queue->left;
	pthread_mutex_unlock(&queue->setup.hall->lock);
	if (left)
		queue_drop(queue);
	else if (!dropped)
		queue_serve(queue);
}

/* ---- waiting ---- */

/* Call this whenever the first entry changes. */
static void first_tell(struct queue *queue)
{
	struct queue_hall *hall = queue->setup.hall;
	const struct queue_place *first = TAILQ_FIRST(&queue->places);

	pthread_mutex_lock(&hall->lock);
	if (first && !queue->listed)
		LIST_INSERT_HEAD(&hall->queues, queue, link);
	else if (!first && queue->listed)
		LIST_REMOVE(queue, link);
	queue->listed = first != NULL;
	queue->since_ns = first ? first->since.ns : 0;
	queue->first_is_choosy = first && first->choosy;
	pthread_mutex_unlock(&hall->lock);
}

static void timer_set(struct queue *queue)
{
	const struct queue_place *first = TAILQ_FIRST(&queue->places);
	mono_t look_at = mono_add_ms(loop_now(queue->setup.mailbox->loop), QUEUE_LOOK_MS);

	if (first)
		loop_timer_set(
			&queue->timer,
			mono_min(look_at, mono_add_ms(first->since, queue->setup.timeout_ms)));
	else
		loop_timer_stop(&queue->timer);
}

/* Returns true if another queue has an older unrestricted waiter, which gets free capacity first.
 */
static bool is_behind(struct queue *own)
{
	struct queue_hall *hall = own->setup.hall;
	const struct queue *queue;
	bool behind = false;

	pthread_mutex_lock(&hall->lock);
	LIST_FOREACH (queue, &hall->queues, link)
		behind |= !queue->first_is_choosy && queue->since_ns < own->since_ns;
	pthread_mutex_unlock(&hall->lock);
	return behind;
}

static void on_timer(void *arg)
{
	struct queue *queue = OBJ_CAST(struct queue, arg, QUEUE_KIND);
	mono_t now = loop_now(queue->setup.mailbox->loop);
	struct queue_place *first;

	if (queue->n_choosy > 0 || !is_behind(queue))
		queue_serve(queue);
	while ((first = TAILQ_FIRST(&queue->places)) &&
	       mono_diff_ms(now, first->since) >= queue->setup.timeout_ms) {
		queue_leave(first);
		first->on_late(first->arg);
	}
	timer_set(queue);
}

int queue_enter(struct queue *queue, struct queue_place *place)
{
	struct queue_hall *hall = queue->setup.hall;
	bool first_here = TAILQ_EMPTY(&queue->places);

	MUST(!place->queue);
	uint32_t n_before = atomic_fetch_add(&hall->n_waiting, 1);
	if (n_before >= queue->setup.max) {
		atomic_fetch_sub(&hall->n_waiting, 1);
		return QUEUE_FULL;
	}
	if (place->choosy)
		queue->n_choosy++;
	else
		atomic_fetch_add(&hall->n_in_line, 1);
	place->queue = queue;
	place->since = loop_now(queue->setup.mailbox->loop);
	TAILQ_INSERT_TAIL(&queue->places, place, link);
	if (first_here) {
		first_tell(queue);
		timer_set(queue);
	}
	/* Capacity that was released before this entry was counted caused no wake-up. */
	if (n_before == 0)
		wake_longest(queue);
	return QUEUE_WAITS;
}

void queue_leave(struct queue_place *place)
{
	struct queue *queue = TAKE(place->queue);

	if (!queue)
		return;
	bool first = place == TAILQ_FIRST(&queue->places);
	TAILQ_REMOVE(&queue->places, place, link);
	atomic_fetch_sub(&queue->setup.hall->n_waiting, 1);
	if (place->choosy)
		queue->n_choosy--;
	else
		atomic_fetch_sub(&queue->setup.hall->n_in_line, 1);
	if (first)
		first_tell(queue);
}

bool queue_has_line(const struct queue *queue)
{
	return atomic_load_explicit(&queue->setup.hall->n_in_line, memory_order_relaxed) > 0;
}

int queue_new(const struct queue_setup *setup, struct queue **ret_queue)
{
	struct queue *queue = OBJ_NEW(struct queue, QUEUE_KIND);

	if (!queue)
		return err_new(-ENOMEM);
	queue->setup = *setup;
	queue_hall_ref(setup->hall);
	TAILQ_INIT(&queue->places);
	queue->task = (struct loop_task){ .fn = on_task, .arg = queue };
	queue->mail.fn = on_mail;
	loop_timer_init(&queue->timer, setup->mailbox->loop, on_timer, queue);
	*ret_queue = queue;
	return 0;
}

void queue_free(struct queue *queue)
{
	if (!queue)
		return;
	MUST(queue->kind == QUEUE_KIND && TAILQ_EMPTY(&queue->places));
	loop_timer_stop(&queue->timer);
	bool by_task = queue->task.queued;
	loop_undefer(queue->setup.mailbox->loop, &queue->task);
	pthread_mutex_lock(&queue->setup.hall->lock);
	queue->left = queue->rung && !by_task;
	bool left = queue->left;
	pthread_mutex_unlock(&queue->setup.hall->lock);
	if (!left)
		queue_drop(queue);
}
