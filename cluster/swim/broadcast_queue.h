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

enum { SPREAD_MAX_TIMES = 64 };

struct spread;
struct spread_item {
	TAILQ_ENTRY(spread_item) entry;
	void *owner;  /* the struct member, or the fact's owner */
	uint32_t key; /* of a fact */
	bool is_fact;
	struct spread *in; /* NULL: not queued */
	uint8_t n_sent;    /* while queued */
};

TAILQ_HEAD(spread_list, spread_item);
struct spread {
	struct spread_list by_times[SPREAD_MAX_TIMES];
	size_t n;
};

void spread_init(struct spread *spread);
/* Puts the item at the front and resets its transmit count, even if it is already queued. */
void spread_add(struct spread *spread, struct spread_item *item);
/* Sets the transmit count of a queued item. */
void spread_skip(struct spread_item *item, size_t times);
void spread_remove(struct spread_item *item); /* it need not be queued */

/* Offers up to `max_scanned` items to `fn`, in order. `fn` reports whether it sent the item or the
 * packet is full, and must not change the queue. An item is removed after `n_transmits` sends. */
enum spread_verdict { SPREAD_SENT, SPREAD_SKIPPED, SPREAD_FULL };
typedef enum spread_verdict (*spread_fn)(void *arg, struct spread_item *item);
void spread_visit(struct spread *spread, size_t times, size_t max_looked, spread_fn fn, void *arg);
