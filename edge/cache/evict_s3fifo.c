/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_s3fifo: two FIFO queues and a ghost table (Yang et al., SOSP 2023).
 *
 * The ghost table is set-associative. Each ghost records the eviction count at its insertion, so it
 * ages without being visited. A new ghost replaces the oldest of its set.
 */
#include "edge/cache/evict_s3fifo.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	SMALL_PERCENT = 5,
	PROMOTE_USES = 1, /* hits needed to move to the main queue */
	GHOST_SET_SIZE = 4,
	GHOSTS_PCT = 100,
	GHOST_BYTES = 4096, /* one ghost per this many bytes of max_bytes */
	MIN_GHOSTS = 1024,
	MAX_GHOSTS = 1 << 24,
};

struct evict_ghost {
	uint32_t tag;
	uint32_t evicted_at; /* n_evicted at its insertion */
};

int evict_init(struct evict *evict, uint64_t max_bytes)
{
	uint32_t n = MIN_GHOSTS;

	while (n < MAX_GHOSTS && n < max_bytes / GHOST_BYTES)
		n *= 2;
	*evict = (struct evict){ .max_bytes = max_bytes,
				 .n_ghosts = n,
				 .small_percent = SMALL_PERCENT,
				 .promote_uses = PROMOTE_USES };
	TAILQ_INIT(&evict->lists[EVICT_SMALL]);
	TAILQ_INIT(&evict->lists[EVICT_MAIN]);
	evict->ghosts = calloc(n, sizeof(*evict->ghosts));
	return evict->ghosts ? 0 : err_new(-ENOMEM);
}

void evict_fini(struct evict *evict)
{
	MUST(TAILQ_EMPTY(&evict->lists[EVICT_SMALL]) && TAILQ_EMPTY(&evict->lists[EVICT_MAIN]));
	free(evict->ghosts);
	evict->ghosts = NULL;
}

void evict_set_max(struct evict *evict, uint64_t max_bytes)
{
	evict->max_bytes = max_bytes;
}

static struct evict_ghost *ghost_set(struct evict *evict, uint64_t hash)
{
	return &evict->ghosts[(hash & (evict->n_ghosts - 1)) / GHOST_SET_SIZE * GHOST_SET_SIZE];
}

/* Never returns 0, which marks an empty entry. */
static uint32_t ghost_tag(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1;
}

static void ghost_add(struct evict *evict, uint64_t hash)
{
	struct evict_ghost *set = ghost_set(evict, hash), *oldest = set;

	evict->n_evicted++;
	for (size_t i = 1; i < GHOST_SET_SIZE; i++) {
		if (evict->n_evicted - set[i].evicted_at > evict->n_evicted - oldest->evicted_at)
			oldest = &set[i];
	}
	*oldest = (struct evict_ghost){ ghost_tag(hash), evict->n_evicted };
}

static bool ghost_take(struct evict *evict, uint64_t hash)
{
	struct evict_ghost *set = ghost_set(evict, hash);

	for (size_t i = 0; i < GHOST_SET_SIZE; i++) {
		if (set[i].tag != ghost_tag(hash))
			continue;
		set[i].tag = 0;
		return evict->n_evicted - set[i].evicted_at < evict->n_items * GHOSTS_PCT / 100;
	}
	return false;
}

static void evict_enqueue(struct evict *evict, struct evict_item *item, enum evict_queue queue)
{
	__atomic_store_n(&item->uses, 0, __ATOMIC_RELAXED);
	item->queue = (uint8_t)queue;
	evict->bytes[queue] += item->bytes;
	evict->n_items++;
	TAILQ_INSERT_TAIL(&evict->lists[queue], item, link);
}

void evict_add(struct evict *evict, struct evict_item *item, uint64_t hash, uint64_t bytes)
{
	item->hash = hash;
	item->bytes = bytes;
	evict_enqueue(evict, item, ghost_take(evict, hash) ? EVICT_MAIN : EVICT_SMALL);
}

void evict_remove(struct evict *evict, struct evict_item *item)
{
	MUST(evict->bytes[item->queue] >= item->bytes);
	evict->bytes[item->queue] -= item->bytes;
	evict->n_items--;
	TAILQ_REMOVE(&evict->lists[item->queue], item, link);
}

void evict_grow(struct evict *evict, struct evict_item *item, uint64_t bytes)
{
	item->bytes += bytes;
	evict->bytes[item->queue] += bytes;
}

/* Evicts the oldest item of the small queue, or promotes it and returns NULL. */
static struct evict_item *evict_from_small(struct evict *evict)
{
	struct evict_item *item = TAILQ_FIRST(&evict->lists[EVICT_SMALL]);

	evict_remove(evict, item);
	if (__atomic_load_n(&item->uses, __ATOMIC_RELAXED) >= evict->promote_uses) {
		evict_enqueue(evict, item, EVICT_MAIN);
		return NULL;
	}
	ghost_add(evict, item->hash);
	return item;
}

/* Evicts the oldest item of the main queue, or reinserts it and returns NULL. */
static struct evict_item *evict_from_main(struct evict *evict)
{
	struct evict_item *item = TAILQ_FIRST(&evict->lists[EVICT_MAIN]);
	uint8_t uses = __atomic_load_n(&item->uses, __ATOMIC_RELAXED);

	evict_remove(evict, item);
	if (uses == 0)
		return item;
	evict_enqueue(evict, item, EVICT_MAIN);
	__atomic_store_n(&item->uses, (uint8_t)(uses - 1), __ATOMIC_RELAXED);
	return NULL;
}

struct evict_item *evict_next(struct evict *evict)
{
	struct evict_item *item = NULL;

	while (!item && evict_bytes(evict) > evict->max_bytes) {
		bool small =
			evict->bytes[EVICT_SMALL] > evict->max_bytes / 100 * evict->small_percent ||
			TAILQ_EMPTY(&evict->lists[EVICT_MAIN]);
		item = small ? evict_from_small(evict) : evict_from_main(evict);
	}
	return item;
}
