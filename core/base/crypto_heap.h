/* SPDX-License-Identifier: Apache-2.0
 *
 * crypto_heap: a per-thread cache of the memory blocks that OpenSSL frees. The blocks are
 * malloc()'s, so any thread may free them, with or without a cache.
 */
#pragma once

#include <stddef.h>

enum { CRYPTO_HEAP_MAX_BYTES = 1 << 20 }; /* in one thread's cache */

/* Makes OpenSSL allocate through this module. Call it before any other use of OpenSSL. It does
 * nothing under a sanitizer, which must see each free(). */
void crypto_heap_install(void);

/* Gives the calling thread a cache, until crypto_heap_stop(). Without memory it gets none. */
void crypto_heap_start(void);
void crypto_heap_stop(void);

/* As malloc() and free(), with OpenSSL's parameters. They abort on a double free, and if the start
 * of a cached block was overwritten. */
void *crypto_heap_alloc(size_t bytes, const char *file, int line);
void crypto_heap_free(void *at, const char *file, int line);
