/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_memory: each allocation follows a header that links it into a list.
 */
#include "edge/quic/quic_memory.h"

#include "core/base/obj.h"

struct quic_allocation {
	LIST_ENTRY(quic_allocation) link;
	size_t len;
	_Alignas(max_align_t) uint8_t bytes[];
};

static void *library_malloc(size_t len, void *arg)
{
	struct quic_memory *memory = arg;
	struct quic_allocation *allocation =
		len < SIZE_MAX / 2 ? malloc(sizeof(*allocation) + len) : NULL;

	if (!allocation)
		return NULL;
	allocation->len = len;
	LIST_INSERT_HEAD(&memory->allocations, allocation, link);
	memory->bytes += len;
	return allocation->bytes;
}

static void library_free(void *at, void *arg)
{
	struct quic_memory *memory = arg;

	if (!at)
		return;
	struct quic_allocation *allocation = CONTAINER_OF(at, struct quic_allocation, bytes);
	LIST_REMOVE(allocation, link);
	memory->bytes -= allocation->len;
	free(allocation);
}

static void *library_calloc(size_t n, size_t size, void *arg)
{
	size_t len;
	void *at = __builtin_mul_overflow(n, size, &len) ? NULL : library_malloc(len, arg);

	return at ? memset(at, 0, len) : NULL;
}

static void *library_realloc(void *old, size_t len, void *arg)
{
	void *at = library_malloc(len, arg);

	if (at && old) {
		memcpy(at, old, MIN(len, CONTAINER_OF(old, struct quic_allocation, bytes)->len));
		library_free(old, arg);
	}
	return at;
}

void quic_memory_init(struct quic_memory *memory)
{
	*memory = (struct quic_memory){ .allocator = { memory, library_malloc, library_free,
						       library_calloc, library_realloc } };
}

void quic_memory_fini(struct quic_memory *memory)
{
	struct quic_allocation *allocation, *next;

	LIST_FOREACH_SAFE (allocation, &memory->allocations, link, next)
		free(allocation);
}
