/* SPDX-License-Identifier: Apache-2.0
 *
 * broadcast_queue: one list per transmit count. A new item goes to the head of the first list, and
 * a sent item to the tail of the next, so nothing is ever sorted.
 */
#include "cluster/swim/broadcast_queue.h"

#include "core/base/must.h"

void broadcast_init(struct broadcast_queue *queue)
{
	for (size_t i = 0; i < BROADCAST_MAX_TRANSMITS; i++)
		TAILQ_INIT(&queue->by_transmits[i]);
	queue->n = 0;
}

void broadcast_add(struct broadcast_queue *queue, struct broadcast *item)
{
	broadcast_remove(item);
	item->queue = queue;
	item->n_sent = 0;
	TAILQ_INSERT_HEAD(&queue->by_transmits[0], item, entry);
	queue->n++;
}

void broadcast_skip(struct broadcast *item, size_t n_transmits)
{
	MUST(item->queue && n_transmits < BROADCAST_MAX_TRANSMITS);
	TAILQ_REMOVE(&item->queue->by_transmits[item->n_sent], item, entry);
	item->n_sent = (uint8_t)n_transmits;
	TAILQ_INSERT_HEAD(&item->queue->by_transmits[n_transmits], item, entry);
}

void broadcast_remove(struct broadcast *item)
{
	if (!item->queue)
		return;
	MUST(item->queue->n > 0);
	TAILQ_REMOVE(&item->queue->by_transmits[item->n_sent], item, entry);
	item->queue->n--;
	item->queue = NULL;
}

/* Sent items wait in `sent`, so that one pass does not offer them twice. */
static void requeue_sent_broadcasts(struct broadcast_queue *queue, struct broadcast_list *sent,
				    size_t n_transmits)
{
	struct broadcast *item, *next;

	TAILQ_FOREACH_SAFE (item, sent, entry, next) {
		TAILQ_REMOVE(sent, item, entry);
		item->n_sent++;
		if (item->n_sent >= n_transmits || item->n_sent >= BROADCAST_MAX_TRANSMITS) {
			item->queue = NULL;
			queue->n--;
			continue;
		}
		TAILQ_INSERT_TAIL(&queue->by_transmits[item->n_sent], item, entry);
	}
}

void broadcast_select(struct broadcast_queue *queue, size_t n_transmits, size_t max_scanned,
		      broadcast_fn fn, void *arg)
{
	enum broadcast_result result = BROADCAST_SKIPPED;
	struct broadcast_list sent = TAILQ_HEAD_INITIALIZER(sent);
	size_t n_left = queue->n;

	for (size_t i = 0; i < BROADCAST_MAX_TRANSMITS && n_left && result != BROADCAST_FULL; i++) {
		struct broadcast *item, *next;

		TAILQ_FOREACH_SAFE (item, &queue->by_transmits[i], entry, next) {
			n_left--;
			if (max_scanned-- == 0)
				result = BROADCAST_FULL;
			else
				result = fn(arg, item);
			if (result == BROADCAST_FULL)
				break;
			if (result == BROADCAST_SKIPPED)
				continue;
			TAILQ_REMOVE(&queue->by_transmits[i], item, entry);
			TAILQ_INSERT_TAIL(&sent, item, entry);
		}
	}
	requeue_sent_broadcasts(queue, &sent, n_transmits);
}
