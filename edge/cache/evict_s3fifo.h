/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_s3fifo: selects the item to evict from a full memory cache, by S3-FIFO counted in bytes.
 *
 * A new item enters the small queue. If it gets a hit there, it moves to the main queue. Otherwise
 * it is evicted and leaves a ghost entry, which admits it directly to the main queue if it returns.
 * An item with hits in the main queue is reinserted. One-hit wonders and scans thus pass only
 * through the small queue, and a hit writes at most one byte.
 *
 * Copies of other edges' objects have their own two queues. They use any free memory, and are
 * evicted first, except for the popular ones within a budget. The budget adapts, so that copies
 * cause only a few percent of the misses of owned items.
 *
 * evict_touch() is lock-free; everything else needs the caller's lock. There are as many valid
 * ghosts as items, in a fixed table of 12 bytes per 4 KiB of max_bytes. Tuned with tests/sim/cache.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include <bsd/sys/queue.h>

struct evict_item {
	TAILQ_ENTRY(evict_item) link; /* the caller may use it while the item is in no queue */
	uint64_t hash;
	uint64_t bytes;
	uint8_t uses;  /* hits since it entered its queue; atomic; at most 3 */
	uint8_t queue; /* enum evict_queue */
	bool is_copy;  /* another edge nearby has it too; the caller sets it; atomic */
};

static inline bool evict_is_copy(const struct evict_item *item)
{
	return __atomic_load_n(&item->is_copy, __ATOMIC_RELAXED);
}

enum evict_queue { EVICT_SMALL, EVICT_MAIN, EVICT_COPY_SMALL, EVICT_COPY_MAIN, EVICT_N_QUEUES };

TAILQ_HEAD(evict_list, evict_item);

struct evict_ghost;

struct evict_ghosts {
	struct evict_ghost *at;
	uint32_t n;         /* a power of two */
	uint32_t n_evicted; /* total evictions from the small queue */
};

struct evict {
	struct evict_list lists[EVICT_N_QUEUES]; /* oldest first */
	uint64_t bytes[EVICT_N_QUEUES];
	uint64_t n_items[EVICT_N_QUEUES];
	uint64_t max_bytes;
	struct evict_ghosts ghosts, copy_ghosts; /* in one owned allocation */
	uint64_t copy_budget_bytes;              /* for EVICT_COPY_MAIN */
	uint32_t n_spared;      /* reinsertions into EVICT_COPY_MAIN since the last evict_add() */
	uint32_t small_percent; /* the small queue's share of max_bytes */
	uint8_t promote_uses;   /* hits needed to move to the main queue */
};

/* Errors: -ENOMEM. */
int evict_init(struct evict *evict, uint64_t max_bytes);
void evict_fini(struct evict *evict); /* the queues must be empty */
void evict_set_max(struct evict *evict, uint64_t max_bytes);
/* `hash` is the hash of the item's key, and identifies its ghost. */
void evict_add(struct evict *evict, struct evict_item *item, uint64_t hash, uint64_t bytes);
static inline void evict_touch(struct evict_item *item)
{
	/* Skips needless writes to a shared cache line. Concurrent hits may count as one. */
	uint8_t uses = __atomic_load_n(&item->uses, __ATOMIC_RELAXED);

	if (uses < 3)
		__atomic_store_n(&item->uses, (uint8_t)(uses + 1), __ATOMIC_RELAXED);
}
void evict_remove(struct evict *evict, struct evict_item *item);
void evict_grow(struct evict *evict, struct evict_item *item, uint64_t bytes);
/* Dequeues and returns the next victim, or NULL once the total is within max_bytes. */
struct evict_item *evict_next(struct evict *evict);
static inline uint64_t evict_bytes(const struct evict *evict)
{
	return evict->bytes[EVICT_SMALL] + evict->bytes[EVICT_MAIN] +
	       evict->bytes[EVICT_COPY_SMALL] + evict->bytes[EVICT_COPY_MAIN];
}
