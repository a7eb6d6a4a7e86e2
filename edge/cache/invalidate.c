/* SPDX-License-Identifier: Apache-2.0
 *
 * invalidate: one URL may have many keys: with other values of the fields and cookies that the
 * rules name, or for each of its slices. When what is stored of it is invalidated nobody looks for
 * them: the moment is written down, and what was asked for before it does not serve.
 *
 * It is written down in a table of fixed size, by the URL's hash: two URLs in one place cost a
 * fetch too many, and no URL is ever forgotten. For the next life a disk has it, too.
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
	/* Its URL alone is its key: it was dropped itself. */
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
