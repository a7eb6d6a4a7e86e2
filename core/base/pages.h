/* SPDX-License-Identifier: Apache-2.0
 *
 * pages: memory for a large table that a reload replaces. Freeing returns it to the system.
 *
 * Once glibc has freed one large block, it takes others of that size from the heap. They then stay
 * resident after free(), and small allocations split them, so the next table needs new memory.
 */
#pragma once

#include <stddef.h>
#include <sys/mman.h>

/* Zeroed and page-aligned. NULL: out of memory. */
static inline void *pages_new(size_t n_bytes)
{
	void *at = mmap(NULL, n_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return at == MAP_FAILED ? NULL : at;
}

static inline void pages_free(void *at, size_t n_bytes)
{
	if (at)
		munmap(at, n_bytes);
}
