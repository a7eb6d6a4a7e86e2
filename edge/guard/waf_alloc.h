/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_alloc: the C++ `operator new` and `operator delete` that libmodsecurity calls. An inspection
 * allocates about 10,000 short-lived objects, so a WAF thread keeps freed blocks for reuse. Every
 * block comes from malloc(), and may be freed on any thread.
 */
#pragma once

#include <stddef.h>

/* A thread caches at most 2.2 MB. */
enum { WAF_ALLOC_MAX_BYTES = 520, WAF_ALLOC_DEPTH = 256 };

/* Gives the calling thread a cache until it exits, unless it has one or memory is short. */
void waf_alloc_use_cache(void);
/* Aborts if memory runs out, as the uncaught std::bad_alloc would. */
void *waf_alloc_new(size_t size);
/* NULL is fine. Aborts if the block is already in the cache. */
void waf_alloc_delete(void *block);
