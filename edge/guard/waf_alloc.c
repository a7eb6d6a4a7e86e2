/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_alloc: the process's C++ `operator new` and `operator delete`. libmodsecurity allocates about
 * 10,000 short-lived objects for each request, so they use the thread's block cache. The array and
 * nothrow forms of libstdc++ call these. A sanitizer has its own operators.
 */
#include <stdint.h>
#include <stdlib.h>

#include "core/base/block_cache.h"

#if !defined(MERIDIAN_SANITIZED) && SIZE_MAX == UINT64_MAX /* the names depend on size_t */
void *waf_alloc_new(size_t bytes) __asm__("_Znwm");
void waf_alloc_delete(void *at) __asm__("_ZdlPv");
void waf_alloc_delete_sized(void *at, size_t bytes) __asm__("_ZdlPvm");

/* Aborts if memory runs out, as the uncaught std::bad_alloc would. */
void *waf_alloc_new(size_t bytes)
{
	void *at = block_cache_alloc(bytes ?: 1);

	if (!at)
		abort();
	return at;
}

void waf_alloc_delete(void *at)
{
	block_cache_free(at);
}

void waf_alloc_delete_sized(void *at, size_t bytes)
{
	(void)bytes;
	block_cache_free(at);
}
#endif
