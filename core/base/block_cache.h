/* SPDX-License-Identifier: Apache-2.0
 *
 * block_cache: a per-thread cache of freed memory blocks, for libraries that allocate many
 * short-lived objects. The blocks are malloc()'s, so any thread may free them, with or without a
 * cache.
 */
#pragma once

#include <stddef.h>

enum { BLOCK_CACHE_MAX_BYTES = 1 << 20 }; /* in one thread's cache */

/* Gives the calling thread a cache until it exits, unless it has one or memory is short. */
void block_cache_enable(void);

/* As malloc() and free(). On a thread with a cache, they abort on a double free, and if the start
 * of a cached block was overwritten. */
void *block_cache_alloc(size_t bytes);
void block_cache_free(void *at);
