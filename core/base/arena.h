/* SPDX-License-Identifier: Apache-2.0
 *
 * arena: an allocator whose memory is freed all at once. An exchange has one for its headers, keys
 * and small strings, and reuses it for the next request. One thread at a time.
 */
#pragma once

#include "core/base/span.h"

struct arena_chunk;
struct arena {
	struct arena_chunk *chunks; /* newest first; owned */
	uint8_t *at, *end;          /* the free part of the newest chunk */
	size_t used_bytes;
	size_t max_bytes;
	uint32_t n_failures; /* shows a failure that a callee could not report */
};

/* Allocates nothing yet. Past max_bytes, arena_take() returns NULL: answer 431 or 500. */
void arena_init(struct arena *arena, size_t max_bytes);
void arena_fini(struct arena *arena);
/* Invalidates all allocations. One chunk is kept for reuse. */
void arena_reset(struct arena *arena);

/* Aligned for any type, not zeroed; NULL when full or out of memory. */
void *arena_take(struct arena *arena, size_t len);
/* As arena_take(), but not aligned. */
uint8_t *arena_take_bytes(struct arena *arena, size_t len);
/* Copies the bytes. .at is NULL only on failure, not for an empty input. */
struct span arena_copy(struct arena *arena, struct span bytes);
/* Copies the bytes and appends a NUL; NULL on failure. */
char *arena_copy_str(struct arena *arena, struct span bytes);
__attribute__((format(printf, 2, 3))) char *arena_printf(struct arena *arena, const char *fmt, ...);

#define ARENA_NEW(arena, type)                                                                     \
	({                                                                                         \
		type *arena_new_ = arena_take((arena), sizeof(type));                              \
		if (arena_new_)                                                                    \
			*arena_new_ = (type){ 0 };                                                 \
		arena_new_;                                                                        \
	})
