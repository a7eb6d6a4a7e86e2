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
	GHOST_BYTES = 4096, /* one ghost per this many bytes of max_bytes */
	MIN_GHOSTS = 1024,
	MAX_GHOSTS = 1 << 24,

	/* Shares of max_bytes: */
	COPY_SMALL_PERCENT = 1,
	COPY_MIN_PERCENT = 2, /* the range of the budget */
	COPY_MAX_PERCENT = 50,
	COPY_FIRST_PERCENT = 10,

	MISSES_PER_COPY_MISS = 33, /* copies may cause one in this many misses */
	COPY_MAX_SPARED = 32,      /* reinsertions for one new item */
	COPY_MIN_GHOSTS = 8,       /* valid ghosts, however small the budget is */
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
				 .copy_budget_bytes = max_bytes / 100 * COPY_FIRST_PERCENT,
				 .small_percent = SMALL_PERCENT,
				 .promote_uses = PROMOTE_USES };
	for (size_t i = 0; i < EVICT_N_QUEUES; i++)
		TAILQ_INIT(&evict->lists[i]);
	struct evict_ghost *all = calloc(n + n / 2, sizeof(*all));
	if (!all)
		return err_new(-ENOMEM);
	evict->ghosts = (struct evict_ghosts){ .at = all, .n = n };
	evict->copy_ghosts = (struct evict_ghosts){ .at = all + n, .n = n / 2 };
	return 0;
}

void evict_fini(struct evict *evict)
{
	for (size_t i = 0; i < EVICT_N_QUEUES; i++)
		MUST(TAILQ_EMPTY(&evict->lists[i]));
	free(TAKE(evict->ghosts.at));
}

static uint64_t evict_share(const struct evict *evict, uint32_t percent)
{
	return evict->max_bytes / 100 * percent;
}

static void evict_adjust_budget(struct evict *evict, int64_t bytes)
{
	int64_t wanted = (int64_t)evict->copy_budget_bytes + bytes;

	wanted = MAX(wanted, (int64_t)evict_share(evict, COPY_MIN_PERCENT));
	evict->copy_budget_bytes = MIN((uint64_t)wanted, evict_share(evict, COPY_MAX_PERCENT));
}

void evict_set_max(struct evict *evict, uint64_t max_bytes)
{
	evict->max_bytes = max_bytes;
	evict_adjust_budget(evict, 0);
}

static struct evict_ghost *ghost_set(struct evict_ghosts *ghosts, uint64_t hash)
{
	return &ghosts->at[(hash & (ghosts->n - 1)) / GHOST_SET_SIZE * GHOST_SET_SIZE];
}

/* Never returns 0, which marks an empty entry. */
static uint32_t ghost_tag(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1;
}

static void ghost_add(struct evict_ghosts *ghosts, uint64_t hash)
{
	struct evict_ghost *set = ghost_set(ghosts, hash), *oldest = set;

	ghosts->n_evicted++;
	for (size_t i = 1; i < GHOST_SET_SIZE; i++) {
		if (ghosts->n_evicted - set[i].evicted_at > ghosts->n_evicted - oldest->evicted_at)
			oldest = &set[i];
	}
	*oldest = (struct evict_ghost){ ghost_tag(hash), ghosts->n_evicted };
}

/* Returns the number of evictions since the item's own, or UINT64_MAX if it has no ghost. */
static uint64_t ghost_take(struct evict_ghosts *ghosts, uint64_t hash)
{
	struct evict_ghost *set = ghost_set(ghosts, hash);

	for (size_t i = 0; i < GHOST_SET_SIZE; i++) {
		if (set[i].tag != ghost_tag(hash))
			continue;
		set[i].tag = 0;
		return ghosts->n_evicted - set[i].evicted_at;
	}
	return UINT64_MAX;
}

static void evict_enqueue(struct evict *evict, struct evict_item *item, enum evict_queue queue)
{
	__atomic_store_n(&item->uses, 0, __ATOMIC_RELAXED);
	item->queue = (uint8_t)queue;
	evict->bytes[queue] += item->bytes;
	evict->n_items[queue]++;
	TAILQ_INSERT_TAIL(&evict->lists[queue], item, link);
}

/* Selects the queue of a new item, and adapts the budget to the miss. */
static enum evict_queue evict_classify(struct evict *evict, const struct evict_item *item)
{
	uint64_t n_owned = evict->n_items[EVICT_SMALL] + evict->n_items[EVICT_MAIN];
	uint64_t n_copies = evict->n_items[EVICT_COPY_SMALL] + evict->n_items[EVICT_COPY_MAIN];
	uint64_t mean_bytes = evict_bytes(evict) / (n_owned + n_copies + 1) + 1;
	uint64_t n_budget = evict->copy_budget_bytes / mean_bytes;

	if (evict_is_copy(item))
		return ghost_take(&evict->copy_ghosts, item->hash) <
				       MAX(n_budget, (uint64_t)COPY_MIN_GHOSTS)
			       ? EVICT_COPY_MAIN
			       : EVICT_COPY_SMALL;
	uint64_t age = ghost_take(&evict->ghosts, item->hash);
	/* With the budget's memory, an item that was evicted so recently would have been a hit. */
	int64_t n_steps = age <= n_budget ? -MISSES_PER_COPY_MISS : 1;
	if (evict->ghosts.n_evicted)
		evict_adjust_budget(evict, n_steps * (int64_t)mean_bytes / 2);
	return age < n_owned ? EVICT_MAIN : EVICT_SMALL;
}

void evict_add(struct evict *evict, struct evict_item *item, uint64_t hash, uint64_t bytes)
{
	item->hash = hash;
	item->bytes = bytes;
	evict->n_spared = 0;
	evict_enqueue(evict, item, evict_classify(evict, item));
}

void evict_remove(struct evict *evict, struct evict_item *item)
{
	MUST(evict->bytes[item->queue] >= item->bytes);
	evict->bytes[item->queue] -= item->bytes;
	evict->n_items[item->queue]--;
	TAILQ_REMOVE(&evict->lists[item->queue], item, link);
}

void evict_grow(struct evict *evict, struct evict_item *item, uint64_t bytes)
{
	item->bytes += bytes;
	evict->bytes[item->queue] += bytes;
}

/* Evicts the oldest item of the queue, or moves it to a main queue and returns NULL. An item whose
 * owner has changed moves between the copies and the owned items in this way. */
static struct evict_item *evict_oldest(struct evict *evict, enum evict_queue queue)
{
	struct evict_item *item = TAILQ_FIRST(&evict->lists[queue]);
	uint8_t uses = __atomic_load_n(&item->uses, __ATOMIC_RELAXED);
	bool is_small = queue == EVICT_SMALL || queue == EVICT_COPY_SMALL;
	bool is_copy = evict_is_copy(item);

	evict_remove(evict, item);
	if (uses < (is_small ? evict->promote_uses : 1)) {
		if (is_small)
			ghost_add(is_copy ? &evict->copy_ghosts : &evict->ghosts, item->hash);
		return item;
	}
	evict_enqueue(evict, item, is_copy ? EVICT_COPY_MAIN : EVICT_MAIN);
	if (!is_small)
		__atomic_store_n(&item->uses, (uint8_t)(uses - 1), __ATOMIC_RELAXED);
	evict->n_spared += queue == EVICT_COPY_MAIN;
	return NULL;
}

/* The store must be over its limit. The queue is then not empty. */
static enum evict_queue evict_select_queue(const struct evict *evict)
{
	const uint64_t *bytes = evict->bytes;

	if (bytes[EVICT_COPY_SMALL] > evict_share(evict, COPY_SMALL_PERCENT))
		return EVICT_COPY_SMALL;
	/* Copies that keep getting hits may exceed the budget, as may a single large one. */
	bool may_exceed =
		evict->n_spared >= COPY_MAX_SPARED || evict->n_items[EVICT_COPY_MAIN] == 1;
	if (bytes[EVICT_COPY_MAIN] >
	    (may_exceed ? evict_share(evict, COPY_MAX_PERCENT) : evict->copy_budget_bytes))
		return EVICT_COPY_MAIN;
	return bytes[EVICT_SMALL] > evict_share(evict, evict->small_percent) ||
			       TAILQ_EMPTY(&evict->lists[EVICT_MAIN])
		       ? EVICT_SMALL
		       : EVICT_MAIN;
}

struct evict_item *evict_next(struct evict *evict)
{
	struct evict_item *item = NULL;

	while (!item && evict_bytes(evict) > evict->max_bytes)
		item = evict_oldest(evict, evict_select_queue(evict));
	return item;
}
