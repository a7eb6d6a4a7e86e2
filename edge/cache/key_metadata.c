/* SPDX-License-Identifier: Apache-2.0
 *
 * key_metadata: a cache key's metadata: its Vary names, hit-for-pass deadline, slice state and miss
 * count.
 */
#include <stdlib.h>

#include "core/base/obj.h"
#include "edge/cache/store_priv.h"

static void meta_release(struct slice_owner *owner)
{
	free(CONTAINER_OF(owner, struct cache_meta, item.owner));
}

static struct cache_meta *meta_new(struct span key, uint64_t hash, uint64_t url_hash,
				   struct span vary)
{
	struct cache_meta *meta = calloc(1, sizeof(*meta) + key.len + vary.len);

	if (!meta)
		return NULL;
	meta->item.owner =
		(struct slice_owner){ .n_refs = 1, .shared = true, .release = meta_release };
	meta->item.kind = CACHE_ITEM_META;
	meta->item.hash = hash;
	meta->item.key = meta->data;
	meta->item.key_len = (uint32_t)key.len;
	meta->url_hash = url_hash;
	meta->vary_len = (uint32_t)vary.len;
	memcpy(meta->data, key.at, key.len);
	if (vary.len)
		memcpy(meta->data + key.len, vary.at, vary.len);
	return meta;
}

static uint64_t meta_size(const struct cache_meta *meta)
{
	return sizeof(*meta) + meta->item.key_len + meta->vary_len + 16;
}

/* Finds or creates the key's metadata. Returns a reference for meta_done(), or NULL without
 * memory. The shard's lock must be held. */
static struct cache_meta *meta_acquire(struct cache *cache, struct cache_shard *shard,
				       const struct cache_key *key, bool *ret_is_new)
{
	struct cache_meta *meta = cache_meta_of(
		cache_index_find(cache, shard, CACHE_ITEM_META, key->hash, key->text));

	*ret_is_new = false;
	if (!meta && (meta = meta_new(key->text, key->hash, key->url_hash, SPAN_NONE))) {
		*ret_is_new = true;
		cache_index_link(cache, shard, &meta->item);
	}
	if (meta)
		slice_owner_ref(&meta->item.owner);
	return meta;
}

static void meta_done(struct cache *cache, struct cache_meta *meta, bool is_new)
{
	if (!meta)
		return;
	if (is_new)
		cache_admit(cache, &meta->item, meta_size(meta));
	slice_owner_unref(&meta->item.owner);
}

void cache_mark_pass(struct cache *cache, const struct cache_key *key, enum cache_pass cause,
		     int64_t until_s)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	bool is_new;

	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta = meta_acquire(cache, shard, key, &is_new);
	if (meta && until_s >= meta->pass_until_s) {
		meta->pass = cause;
		meta->pass_until_s = until_s;
	}
	pthread_mutex_unlock(&shard->lock);
	meta_done(cache, meta, is_new);
}

void cache_end_pass(struct cache *cache, const struct cache_key *key)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);

	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta = cache_meta_of(
		cache_index_find(cache, shard, CACHE_ITEM_META, key->hash, key->text));
	if (meta)
		meta->pass_until_s = 0;
	pthread_mutex_unlock(&shard->lock);
}

/* Returns the key without its Vary part. */
static struct cache_key base_key(const struct cache_key *key)
{
	struct cache_key base = *key;

	base.text = span_first(key->text, key->base_len);
	base.hash = key->base_hash;
	return base;
}

void cache_slices_set_version(struct cache *cache, const struct cache_key *key, uint64_t version)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	const struct cache_key base = base_key(key);
	bool is_new;

	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta = meta_acquire(cache, shard, &base, &is_new);
	if (meta) {
		meta->slices.version = version;
		evict_touch(&meta->item.evict);
	}
	pthread_mutex_unlock(&shard->lock);
	meta_done(cache, meta, is_new);
}

void cache_slices_refuse(struct cache *cache, const struct cache_key *key, int64_t until_s)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	const struct cache_key base = base_key(key);
	bool is_new;

	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta = meta_acquire(cache, shard, &base, &is_new);
	if (meta)
		meta->slices.unsliced_until_s = until_s;
	pthread_mutex_unlock(&shard->lock);
	meta_done(cache, meta, is_new);
}

uint32_t cache_count_use(struct cache *cache, const struct cache_key *key)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	uint32_t n = 1;
	bool is_new;

	pthread_mutex_lock(&shard->lock);
	struct cache_meta *meta = meta_acquire(cache, shard, key, &is_new);
	if (meta) {
		n = ++meta->n_uses;
		evict_touch(&meta->item.evict);
	}
	pthread_mutex_unlock(&shard->lock);
	meta_done(cache, meta, is_new);
	return n;
}

struct cache_meta *cache_vary_set(struct cache *cache, struct cache_shard *shard,
				  const struct cache_key *key, struct span vary,
				  struct cache_dropped *dropped)
{
	struct span base = span_first(key->text, key->base_len);
	struct cache_meta *meta = cache_meta_of(
		cache_index_find(cache, shard, CACHE_ITEM_META, key->base_hash, base));
	struct cache_item *object =
		cache_index_find(cache, shard, CACHE_ITEM_OBJECT, key->base_hash, base);

	if (meta && span_eq(cache_meta_vary(meta), vary))
		return NULL;
	struct cache_meta *created = meta_new(base, key->base_hash, key->url_hash, vary);
	if (!created)
		return NULL;
	if (meta) {
		created->slices = meta->slices;
		cache_index_unlink(cache, &meta->item, dropped);
	}
	if (object) /* it would be unreachable */
		cache_index_unlink(cache, object, dropped);
	cache_index_link(cache, shard, &created->item);
	slice_owner_ref(&created->item.owner);
	return created;
}

void cache_vary_done(struct cache *cache, struct cache_meta *meta)
{
	if (meta)
		cache_disk_put_vary(cache, meta);
	meta_done(cache, meta, true);
}

void cache_vary_learn(struct cache_inflight *inflight, struct span vary)
{
	struct cache_dropped dropped = TAILQ_HEAD_INITIALIZER(dropped);
	struct cache_meta *meta = NULL;

	pthread_mutex_lock(&inflight->shard->lock);
	if (!inflight->invalidated)
		meta = cache_vary_set(inflight->cache, inflight->shard, &inflight->key, vary,
				      &dropped);
	pthread_mutex_unlock(&inflight->shard->lock);
	meta_done(inflight->cache, meta, true);
	cache_drop(inflight->cache, &dropped);
}
