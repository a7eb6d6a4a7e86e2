/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file_cache: all entries have the same lifetime, so they expire in FIFO order.
 */
#include "edge/files/open_file_cache.h"

#include "core/base/error.h"
#include "core/base/obj.h"

#define FILE_CACHE_KIND OBJ_KIND('s', 'h', 'l', 'f')

struct file_cache {
	uint32_t kind;
	struct loop *loop;
	struct file *files; /* by key */
	TAILQ_HEAD(, file) order;
	size_t n;
	struct loop_timer timer;
};

static void file_cache_evict(struct file_cache *cache, struct file *file)
{
	TABLE_DELETE(cache->files, file);
	TAILQ_REMOVE(&cache->order, file, link);
	cache->n--;
	file_unref(file);
}

static bool file_is_expired(const struct file_cache *cache, const struct file *file)
{
	return !mono_before(loop_now(cache->loop), mono_add_ms(file->cached_at, FILE_CACHE_MS));
}

static void on_file_expiry_timer(void *arg)
{
	struct file_cache *cache = OBJ_CAST(struct file_cache, arg, FILE_CACHE_KIND);
	struct file *file;

	while ((file = TAILQ_FIRST(&cache->order)) && file_is_expired(cache, file))
		file_cache_evict(cache, file);
	if (file)
		loop_timer_set(&cache->timer, mono_add_ms(loop_now(cache->loop), FILE_CACHE_MS));
}

int file_cache_new(struct loop *loop, struct file_cache **ret_cache)
{
	struct file_cache *cache = OBJ_NEW(struct file_cache, FILE_CACHE_KIND);

	if (!cache)
		return err_new(-ENOMEM);
	cache->loop = loop;
	TAILQ_INIT(&cache->order);
	loop_timer_init(&cache->timer, loop, on_file_expiry_timer, cache);
	*ret_cache = cache;
	return 0;
}

void file_cache_free(struct file_cache *cache)
{
	if (!cache)
		return;
	file_cache_clear(cache);
	loop_timer_stop(&cache->timer);
	OBJ_FREE(cache);
}

void file_cache_clear(struct file_cache *cache)
{
	struct file *file;

	while ((file = TAILQ_FIRST(&cache->order)))
		file_cache_evict(cache, file);
}

struct file *file_cache_find(struct file_cache *cache, struct span key)
{
	struct file *file;

	TABLE_FIND(cache->files, key, file);
	if (!file || !file_is_expired(cache, file))
		return file;
	file_cache_evict(cache, file);
	return NULL;
}

void file_cache_put(struct file_cache *cache, struct file *file)
{
	if (file_cache_find(cache, file->key) || !TABLE_ADD(cache->files, file->key, file))
		return;
	if (cache->n == FILE_CACHE_MAX)
		file_cache_evict(cache, TAILQ_FIRST(&cache->order));
	if (TAILQ_EMPTY(&cache->order))
		loop_timer_set(&cache->timer, mono_add_ms(loop_now(cache->loop), FILE_CACHE_MS));
	file_ref(file);
	file->cached_at = loop_now(cache->loop);
	TAILQ_INSERT_TAIL(&cache->order, file, link);
	cache->n++;
}
