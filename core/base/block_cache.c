/* SPDX-License-Identifier: Apache-2.0
 *
 * block_cache: a TLS handshake allocates about 700 blocks, in the same few sizes. glibc's own
 * thread cache holds only 7 blocks of a size, and none over 1 KiB. For the rest it locks, splits
 * and merges. This cache has a list for each size up to a TLS record. When it is full it frees
 * everything, so that sizes that are no longer used cannot occupy it.
 */
#include "core/base/block_cache.h"

#include <malloc.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

#include "core/base/must.h"

/* Class n has STEP_BYTES * n + EXTRA_BYTES, as glibc's blocks do, so rounding up wastes nothing. */
enum { STEP_BYTES = 16, EXTRA_BYTES = 8, N_CLASSES = 1400 };

struct free_block {
	struct free_block *next;
	/* block_check() while the block is cached. Volatile, because it must be cleared even if
	 * free() follows: malloc() may return the same bytes. */
	volatile uintptr_t check;
};

static _Thread_local struct block_cache {
	size_t bytes;
	struct free_block *lists[N_CLASSES];
} * thread_cache;

static uintptr_t secret;
static pthread_key_t exit_key;
static bool is_usable;

static size_t class_bytes(size_t size_class)
{
	return size_class * STEP_BYTES + EXTRA_BYTES;
}

static uintptr_t block_check(const struct free_block *block)
{
	return secret ^ (uintptr_t)block ^ (uintptr_t)block->next;
}

static void *block_take(struct block_cache *cache, size_t size_class)
{
	struct free_block *block = cache->lists[size_class];

	MUST(block->check == block_check(block));
	cache->lists[size_class] = block->next;
	cache->bytes -= class_bytes(size_class);
	block->next = NULL;
	block->check = 0;
	return block;
}

static void block_cache_empty(struct block_cache *cache)
{
	for (size_t size_class = 0; size_class < N_CLASSES; size_class++)
		while (cache->lists[size_class])
			free(block_take(cache, size_class));
}

void *block_cache_alloc(size_t bytes)
{
	struct block_cache *cache = thread_cache;

	if (!cache || bytes > class_bytes(N_CLASSES - 1))
		return malloc(bytes);
	size_t size_class =
		bytes < sizeof(struct free_block) ? 1 : (bytes + EXTRA_BYTES - 1) / STEP_BYTES;
	return cache->lists[size_class] ? block_take(cache, size_class)
					: malloc(class_bytes(size_class));
}

void block_cache_free(void *at)
{
	struct block_cache *cache = thread_cache;
	struct free_block *block = at;

	if (!at)
		return;
	size_t bytes = cache ? malloc_usable_size(at) : 0;
	if (bytes < class_bytes(1) || bytes >= class_bytes(N_CLASSES)) {
		free(at);
		return;
	}
	MUST(block->check != block_check(block));
	if (cache->bytes + bytes > BLOCK_CACHE_MAX_BYTES)
		block_cache_empty(cache);
	size_t size_class = (bytes - EXTRA_BYTES) / STEP_BYTES;
	block->next = cache->lists[size_class];
	block->check = block_check(block);
	cache->lists[size_class] = block;
	cache->bytes += class_bytes(size_class);
}

static void block_cache_destroy(void *cache)
{
	thread_cache = NULL;
	block_cache_empty(cache);
	free(cache);
}

static void block_cache_init(void)
{
	is_usable = getrandom(&secret, sizeof(secret), 0) == sizeof(secret) &&
		    pthread_key_create(&exit_key, block_cache_destroy) == 0;
}

void block_cache_enable(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	if (thread_cache || pthread_once(&once, block_cache_init) != 0 || !is_usable)
		return;
	thread_cache = calloc(1, sizeof(*thread_cache));
	if (thread_cache && pthread_setspecific(exit_key, thread_cache) != 0)
		block_cache_destroy(thread_cache);
}
