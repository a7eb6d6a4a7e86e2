/* SPDX-License-Identifier: Apache-2.0
 *
 * invalidate: one URL can have many keys, for its slices and for the configured headers and
 * cookies. Invalidation does not search for them. It records a sequence number, and objects from
 * earlier fetches are no longer served.
 *
 * The numbers are in a fixed table indexed by the URL's hash. A collision costs one extra fetch,
 * and no URL is ever forgotten. The disk cache also records the number, for a restart.
 */
#include "core/base/obj.h"
#include "edge/cache/store_priv.h"

uint64_t cache_moment(struct cache *cache)
{
	return __atomic_add_fetch(&cache->moment, 1, __ATOMIC_RELAXED);
}

static uint64_t *place_of(const struct cache *cache, uint64_t url_hash)
{
	return &cache->untrue[url_hash & (CACHE_UNTRUE_SLOTS - 1)];
}

bool cache_is_untrue(const struct cache *cache, const struct cache_object *object)
{
	/* An object whose key is only the URL was dropped directly. */
	if (object->item.key_len == object->url_len)
		return false;
	return __atomic_load_n(place_of(cache, object->url_hash), __ATOMIC_ACQUIRE) > object->begun;
}

void cache_invalidate_parts(struct cache *cache, const struct cache_key *key)
{
	uint64_t moment = cache_moment(cache);

	__atomic_store_n(place_of(cache, key->url_hash), moment, __ATOMIC_RELEASE);
	cache_disk_put_untrue(cache, span_first(key->text, key->url_len), moment);
}
