/* SPDX-License-Identifier: Apache-2.0
 *
 * broadcast_queue: the updates that wait to be piggybacked, like memberlist's TransmitLimitedQueue.
 * The least transmitted item comes first, and among those the newest. Items are embedded in members
 * and facts, which bounds the queue. One thread at a time.
 */
#pragma once

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { BROADCAST_MAX_TRANSMITS = 64 };

struct broadcast_queue;
struct broadcast {
	TAILQ_ENTRY(broadcast) entry;
	void *owner;  /* the struct member, or the fact's owner */
	uint32_t key; /* of a fact */
	bool is_fact;
	struct broadcast_queue *queue; /* NULL: not queued */
	uint8_t n_sent;                /* while queued */
};

TAILQ_HEAD(broadcast_list, broadcast);
struct broadcast_queue {
	struct broadcast_list by_transmits[BROADCAST_MAX_TRANSMITS];
	size_t n;
};

void broadcast_init(struct broadcast_queue *queue);
/* Puts the item at the front and resets its transmit count, even if it is already queued. */
void broadcast_add(struct broadcast_queue *queue, struct broadcast *item);
/* Sets the transmit count of a queued item. */
void broadcast_skip(struct broadcast *item, size_t n_transmits);
void broadcast_remove(struct broadcast *item); /* it need not be queued */

/* Offers up to `max_scanned` items to `fn`, in order. `fn` reports whether it sent the item or the
 * packet is full, and must not change the queue. An item is removed after `n_transmits` sends. */
enum broadcast_result { BROADCAST_SENT, BROADCAST_SKIPPED, BROADCAST_FULL };
typedef enum broadcast_result (*broadcast_fn)(void *arg, struct broadcast *item);
void broadcast_select(struct broadcast_queue *queue, size_t n_transmits, size_t max_scanned,
		      broadcast_fn fn, void *arg);
