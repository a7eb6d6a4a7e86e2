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

#define SHARED_KIND     OBJ_KIND('h', 'a', 'l', 'l')
#define WAIT_QUEUE_KIND OBJ_KIND('q', 'u', 'e', 'u')

LIST_HEAD(wait_queue_list, wait_queue);

struct wait_queue_shared {
	uint32_t kind;
	_Atomic uint32_t n_refs;
	_Atomic uint32_t n_waiting;
	_Atomic uint32_t n_unrestricted;
	pthread_mutex_t lock;          /* guards `queues` and the marked fields of each queue */
	struct wait_queue_list queues; /* the non-empty ones */
};

struct wait_queue {
	uint32_t kind;
	struct wait_queue_setup setup;
	TAILQ_HEAD(, wait_queue_entry) entries; /* oldest first */
	uint32_t n_restricted;
	struct loop_timer timer;
	struct loop_task task;
	struct mail mail;
	/* Guarded by the shared lock. */
	LIST_ENTRY(wait_queue) link;
	int64_t since_ns; /* of the first entry */
	bool first_restricted;
	bool listed;
	bool waking; /* `mail` or `task` is pending */
	bool freed;  /* the pending mail releases the memory */
};

/* ---- shared state ---- */

int wait_queue_shared_new(struct wait_queue_shared **ret_shared)
{
	struct wait_queue_shared *shared = OBJ_NEW(struct wait_queue_shared, SHARED_KIND);

	if (!shared)
		return err_new(-ENOMEM);
	atomic_store_explicit(&shared->n_refs, 1, memory_order_relaxed);
	pthread_mutex_init(&shared->lock, NULL);
	LIST_INIT(&shared->queues);
	*ret_shared = shared;
	return 0;
}

struct wait_queue_shared *wait_queue_shared_ref(struct wait_queue_shared *shared)
{
	MUST(atomic_fetch_add_explicit(&shared->n_refs, 1, memory_order_relaxed) > 0);
	return shared;
}

void wait_queue_shared_unref(struct wait_queue_shared *shared)
{
	if (!shared || atomic_fetch_sub_explicit(&shared->n_refs, 1, memory_order_acq_rel) > 1)
		return;
	MUST(LIST_EMPTY(&shared->queues));
	pthread_mutex_destroy(&shared->lock);
	OBJ_FREE(shared);
}

uint32_t wait_queue_shared_length(const struct wait_queue_shared *shared)
{
	return atomic_load_explicit(&shared->n_waiting, memory_order_relaxed);
}

/* ---- waking ---- */

/* Marks and returns the queue with the oldest waiter, among those without a pending wake-up. */
static struct wait_queue *claim_oldest_queue(struct wait_queue_shared *shared)
{
	struct wait_queue *queue, *oldest = NULL;

	pthread_mutex_lock(&shared->lock);
	LIST_FOREACH (queue, &shared->queues, link) {
		if (!queue->waking && (!oldest || queue->since_ns < oldest->since_ns))
			oldest = queue;
	}
	if (oldest)
		oldest->waking = true;
	pthread_mutex_unlock(&shared->lock);
	return oldest;
}

/* `local` is the calling thread's queue. */
static void wake_oldest_queue(struct wait_queue *local)
{
	struct wait_queue *oldest = claim_oldest_queue(local->setup.shared);

	if (oldest == local)
		loop_defer_soon(local->setup.mailbox->loop, &local->task);
	else if (oldest)
		mailbox_post(oldest->setup.mailbox, &oldest->mail);
}

void wait_queue_signal(struct wait_queue *queue)
{
	if (atomic_load(&queue->setup.shared->n_waiting))
		wake_oldest_queue(queue);
}

static void wait_queue_serve(struct wait_queue *queue)
{
	bool empty = TAILQ_EMPTY(&queue->entries), served = false, blocked = false;
	struct wait_queue_entry *entry, *next;

	TAILQ_FOREACH_SAFE (entry, &queue->entries, link, next) {
		if (blocked && queue->n_restricted == 0)
			break;
		if (blocked && !entry->restricted)
			continue;
		if (entry->on_capacity(entry->arg))
			served = true;
		else
			blocked |= !entry->restricted;
	}
	/* A blocked entry proves that no capacity is left. */
	if (!blocked && (served || empty))
		wait_queue_signal(queue);
}

static void on_wait_queue_task(void *arg)
{
	struct wait_queue *queue = OBJ_CAST(struct wait_queue, arg, WAIT_QUEUE_KIND);

	pthread_mutex_lock(&queue->setup.shared->lock);
	queue->waking = false;
	pthread_mutex_unlock(&queue->setup.shared->lock);
	wait_queue_serve(queue);
}

static void wait_queue_destroy(struct wait_queue *queue)
{
	wait_queue_shared_unref(queue->setup.shared);
	OBJ_FREE(queue);
}

/* `dropped`: the worker has ended, and this may run on any thread. */
static void on_wait_queue_mail(struct mail *mail, bool dropped)
{
	struct wait_queue *queue = CONTAINER_OF(mail, struct wait_queue, mail);

	pthread_mutex_lock(&queue->setup.shared->lock);
	queue->waking = false;
	bool freed = queue->freed;
	pthread_mutex_unlock(&queue->setup.shared->lock);
	if (freed)
		wait_queue_destroy(queue);
	else if (!dropped)
		wait_queue_serve(queue);
}

/* ---- waiting ---- */

/* Call this whenever the first entry changes. */
static void wait_queue_publish_first(struct wait_queue *queue)
{
	struct wait_queue_shared *shared = queue->setup.shared;
	const struct wait_queue_entry *first = TAILQ_FIRST(&queue->entries);

	pthread_mutex_lock(&shared->lock);
	if (first && !queue->listed)
		LIST_INSERT_HEAD(&shared->queues, queue, link);
	else if (!first && queue->listed)
		LIST_REMOVE(queue, link);
	queue->listed = first != NULL;
	queue->since_ns = first ? first->since.ns : 0;
	queue->first_restricted = first && first->restricted;
	pthread_mutex_unlock(&shared->lock);
}

static void wait_queue_arm_timer(struct wait_queue *queue)
{
	const struct wait_queue_entry *first = TAILQ_FIRST(&queue->entries);
	mono_t poll_at = mono_add_ms(loop_now(queue->setup.mailbox->loop), WAIT_QUEUE_POLL_MS);

	if (first)
		loop_timer_set(
			&queue->timer,
			mono_min(poll_at, mono_add_ms(first->since, queue->setup.timeout_ms)));
	else
		loop_timer_stop(&queue->timer);
}

/* Returns true if another queue has an older unrestricted waiter, which gets free capacity first.
 */
static bool has_older_waiter(struct wait_queue *local)
{
	struct wait_queue_shared *shared = local->setup.shared;
	const struct wait_queue *queue;
	bool behind = false;

	pthread_mutex_lock(&shared->lock);
	LIST_FOREACH (queue, &shared->queues, link)
		behind |= !queue->first_restricted && queue->since_ns < local->since_ns;
	pthread_mutex_unlock(&shared->lock);
	return behind;
}

static void on_wait_queue_timer(void *arg)
{
	struct wait_queue *queue = OBJ_CAST(struct wait_queue, arg, WAIT_QUEUE_KIND);
	mono_t now = loop_now(queue->setup.mailbox->loop);
	struct wait_queue_entry *first;

	if (queue->n_restricted > 0 || !has_older_waiter(queue))
		wait_queue_serve(queue);
	while ((first = TAILQ_FIRST(&queue->entries)) &&
	       mono_diff_ms(now, first->since) >= queue->setup.timeout_ms) {
		wait_queue_leave(first);
		first->on_timeout(first->arg);
	}
	wait_queue_arm_timer(queue);
}

int wait_queue_enter(struct wait_queue *queue, struct wait_queue_entry *entry)
{
	struct wait_queue_shared *shared = queue->setup.shared;
	bool first_here = TAILQ_EMPTY(&queue->entries);

	MUST(!entry->queue);
	uint32_t n_before = atomic_fetch_add(&shared->n_waiting, 1);
	if (n_before >= queue->setup.max) {
		atomic_fetch_sub(&shared->n_waiting, 1);
		return WAIT_QUEUE_FULL;
	}
	if (entry->restricted)
		queue->n_restricted++;
	else
		atomic_fetch_add(&shared->n_unrestricted, 1);
	entry->queue = queue;
	entry->since = loop_now(queue->setup.mailbox->loop);
	TAILQ_INSERT_TAIL(&queue->entries, entry, link);
	if (first_here) {
		wait_queue_publish_first(queue);
		wait_queue_arm_timer(queue);
	}
	/* Capacity that was released before this entry was counted caused no wake-up. */
	if (n_before == 0)
		wake_oldest_queue(queue);
	return WAIT_QUEUE_ADDED;
}

void wait_queue_leave(struct wait_queue_entry *entry)
{
	struct wait_queue *queue = TAKE(entry->queue);

	if (!queue)
		return;
	bool first = entry == TAILQ_FIRST(&queue->entries);
	TAILQ_REMOVE(&queue->entries, entry, link);
	atomic_fetch_sub(&queue->setup.shared->n_waiting, 1);
	if (entry->restricted)
		queue->n_restricted--;
	else
		atomic_fetch_sub(&queue->setup.shared->n_unrestricted, 1);
	if (first)
		wait_queue_publish_first(queue);
}

bool wait_queue_has_backlog(const struct wait_queue *queue)
{
	return atomic_load_explicit(&queue->setup.shared->n_unrestricted, memory_order_relaxed) > 0;
}

int wait_queue_new(const struct wait_queue_setup *setup, struct wait_queue **ret_queue)
{
	struct wait_queue *queue = OBJ_NEW(struct wait_queue, WAIT_QUEUE_KIND);

	if (!queue)
		return err_new(-ENOMEM);
	queue->setup = *setup;
	wait_queue_shared_ref(setup->shared);
	TAILQ_INIT(&queue->entries);
	queue->task = (struct loop_task){ .fn = on_wait_queue_task, .arg = queue };
	queue->mail.fn = on_wait_queue_mail;
	loop_timer_init(&queue->timer, setup->mailbox->loop, on_wait_queue_timer, queue);
	*ret_queue = queue;
	return 0;
}

void wait_queue_free(struct wait_queue *queue)
{
	if (!queue)
		return;
	MUST(queue->kind == WAIT_QUEUE_KIND && TAILQ_EMPTY(&queue->entries));
	loop_timer_stop(&queue->timer);
	bool by_task = queue->task.queued;
	loop_undefer(queue->setup.mailbox->loop, &queue->task);
	pthread_mutex_lock(&queue->setup.shared->lock);
	queue->freed = queue->waking && !by_task;
	bool freed = queue->freed;
	pthread_mutex_unlock(&queue->setup.shared->lock);
	if (!freed)
		wait_queue_destroy(queue);
}
