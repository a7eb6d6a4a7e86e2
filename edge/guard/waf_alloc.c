/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_alloc: a stack of free blocks for each size class. The classes match glibc's chunk sizes, but
 * are valid with any malloc().
 */
#include "edge/guard/waf_alloc.h"

#include <malloc.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>

#include "core/base/must.h"

enum { MIN_BYTES = 24, STEP_BYTES = 16 };
enum { N_CLASSES = (WAF_ALLOC_MAX_BYTES - MIN_BYTES) / STEP_BYTES + 1 };

/* The first word of a cached block. As in glibc's tcache, finding it in a block that is being freed
 * starts a search for a double free. */
#define CACHED_MARK UINT64_C(0x9e3779b97f4a7c15)

/* The pointers are outside the blocks, so a write after free cannot redirect an allocation. */
struct waf_alloc_class {
	size_t n;
	uint64_t *blocks[WAF_ALLOC_DEPTH];
};

static _Thread_local struct waf_alloc_class *cache __attribute__((tls_model("initial-exec")));
static pthread_key_t cache_key;
static bool has_cache_key;

static void waf_alloc_cache_free(void *arg)
{
	struct waf_alloc_class *classes = arg;

	cache = NULL;
	for (size_t i = 0; i < N_CLASSES; i++) {
		while (classes[i].n)
			free(classes[i].blocks[--classes[i].n]);
	}
	free(classes);
}

static void waf_alloc_key_create(void)
{
	has_cache_key = pthread_key_create(&cache_key, waf_alloc_cache_free) == 0;
}

void waf_alloc_use_cache(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	if (cache || pthread_once(&once, waf_alloc_key_create) != 0 || !has_cache_key)
		return;
	cache = calloc(N_CLASSES, sizeof(*cache));
	if (cache && pthread_setspecific(cache_key, cache) != 0)
		waf_alloc_cache_free(cache);
}

void *waf_alloc_new(size_t size)
{
	size = size < MIN_BYTES ? MIN_BYTES : size;
	if (cache && size <= WAF_ALLOC_MAX_BYTES) {
		size_t i = (size - MIN_BYTES + STEP_BYTES - 1) / STEP_BYTES;
		struct waf_alloc_class *class = &cache[i];
		if (class->n) {
			uint64_t *block = class->blocks[--class->n];
			*block = 0;
			return block;
		}
		size = MIN_BYTES + i * STEP_BYTES;
	}
	void *block = malloc(size);
	if (!block)
		abort();
	return block;
}

__attribute__((cold, noinline)) static void waf_alloc_check(const struct waf_alloc_class *class,
							    const void *block)
{
	for (size_t i = 0; i < class->n; i++)
		MUST(class->blocks[i] != block);
}

void waf_alloc_delete(void *block)
{
	/* free() reports a misaligned pointer. */
	size_t size = cache && (uintptr_t)block % STEP_BYTES == 0 ? malloc_usable_size(block) : 0;

	if (size >= MIN_BYTES && size <= WAF_ALLOC_MAX_BYTES) {
		struct waf_alloc_class *class = &cache[(size - MIN_BYTES) / STEP_BYTES];
		uint64_t *mark = block;
		if (*mark == CACHED_MARK)
			waf_alloc_check(class, block);
		if (class->n < WAF_ALLOC_DEPTH) {
			class->blocks[class->n++] = block;
			*mark = CACHED_MARK;
			return;
		}
	}
	free(block);
}

#ifdef WAF_ALLOC_REPLACES_OPERATORS
/* The mangled names of operator new(size_t), operator delete(void *) and its sized form. The array
 * and nothrow forms of libstdc++ call these. */
void *cxx_new(size_t size) __asm__("_Znwm") __attribute__((alias("waf_alloc_new")));
void cxx_delete(void *block) __asm__("_ZdlPv") __attribute__((alias("waf_alloc_delete")));
void cxx_delete_sized(void *block) __asm__("_ZdlPvm") __attribute__((alias("waf_alloc_delete")));
#endif
