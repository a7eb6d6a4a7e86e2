/* SPDX-License-Identifier: Apache-2.0
 *
 * store_index: the hash index of the memory cache, and eviction at its memory limit.
 *
 * Membership of the index (`linked`) and of the eviction queue (`state`) have separate locks. The
 * thread that unlinks an item owns the index's reference, and drops it once the item has also left
 * the queue.
 */
#include <stdlib.h>

#include "core/base/obj.h"
#include "edge/cache/store_priv.h"

struct cache_item *cache_index_find(const struct cache *cache, const struct cache_shard *shard,
				    enum cache_item_kind kind, uint64_t hash, struct span key)
{
	struct cache_item *item;

	LIST_FOREACH (item, cache_bucket_of(cache, shard, hash), chain) {
		if (item->hash == hash && item->kind == kind && span_eq(cache_item_key(item), key))
			return item;
	}
	return NULL;
}

void cache_index_link(const struct cache *cache, struct cache_shard *shard, struct cache_item *item)
{
	MUST(!item->linked);
	item->linked = true;
	LIST_INSERT_HEAD(cache_bucket_of(cache, shard, item->hash), item, chain);
}

void cache_index_unlink(struct cache *cache, struct cache_item *item, struct cache_dropped *dropped)
{
	MUST(item->linked);
	item->linked = false;
	LIST_REMOVE(item, chain);
	pthread_mutex_lock(&cache->evict_lock);
	bool evicted = item->state == CACHE_ITEM_GONE; /* the evicting thread owns the reference */
	if (item->state == CACHE_ITEM_QUEUED)
		evict_remove(&cache->evict, &item->evict);
	item->state = CACHE_ITEM_GONE;
	pthread_mutex_unlock(&cache->evict_lock);
	if (!evicted)
		TAILQ_INSERT_TAIL(dropped, &item->evict, link);
}

/* Drops the index's reference. */
static void index_item_unref(struct cache *cache, struct cache_item *item)
{
	if (item->kind == CACHE_ITEM_OBJECT)
		__atomic_sub_fetch(&cache->n_objects, 1, __ATOMIC_RELAXED);
	slice_owner_unref(&item->owner);
}

void cache_drop(struct cache *cache, struct cache_dropped *dropped)
{
	struct evict_item *gone;

	while ((gone = TAILQ_FIRST(dropped))) {
		struct cache_item *item = CONTAINER_OF(gone, struct cache_item, evict);
		TAILQ_REMOVE(dropped, gone, link);
		index_item_unref(cache, item);
	}
}

/* ---- eviction ---- */

/* The caller owns the index's reference to an evicted item, whether or not it is still linked. */
static void evicted_unlink(struct cache *cache, struct cache_item *item)
{
	uint64_t url_hash = item->kind == CACHE_ITEM_OBJECT ? cache_object_of(item)->url_hash
							    : cache_meta_of(item)->url_hash;
	struct cache_shard *shard = cache_shard_of(cache, url_hash);

	pthread_mutex_lock(&shard->lock);
	if (item->linked) {
		item->linked = false;
		LIST_REMOVE(item, chain);
	}
	pthread_mutex_unlock(&shard->lock);
	index_item_unref(cache, item);
}

/* Another thread that unlinks a victim meanwhile leaves the index's reference to this one. */
static void evict_and_unlock(struct cache *cache)
{
	struct cache_dropped evicted = TAILQ_HEAD_INITIALIZER(evicted);
	struct evict_item *next;

	while ((next = evict_next(&cache->evict))) {
		struct cache_item *item = CONTAINER_OF(next, struct cache_item, evict);
		item->state = CACHE_ITEM_GONE;
		TAILQ_INSERT_TAIL(&evicted, next, link);
		cache->n_evicted++;
	}
	pthread_mutex_unlock(&cache->evict_lock);
	while ((next = TAILQ_FIRST(&evicted))) {
		TAILQ_REMOVE(&evicted, next, link);
		evicted_unlink(cache, CONTAINER_OF(next, struct cache_item, evict));
	}
}

void cache_admit(struct cache *cache, struct cache_item *item, uint64_t bytes)
{
	pthread_mutex_lock(&cache->evict_lock);
	if (item->state == CACHE_ITEM_OUT) {
		item->state = CACHE_ITEM_QUEUED;
		evict_add(&cache->evict, &item->evict, item->hash, bytes);
	}
	evict_and_unlock(cache);
}

void cache_item_grow(struct cache *cache, struct cache_item *item, uint64_t bytes)
{
	pthread_mutex_lock(&cache->evict_lock);
	if (item->state == CACHE_ITEM_QUEUED)
		evict_grow(&cache->evict, &item->evict, bytes);
	evict_and_unlock(cache);
}

void cache_set_max(struct cache *cache, uint64_t max_bytes)
{
	pthread_mutex_lock(&cache->evict_lock);
	evict_set_max(&cache->evict, max_bytes);
	evict_and_unlock(cache);
}
