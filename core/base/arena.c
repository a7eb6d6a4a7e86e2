/* SPDX-License-Identifier: Apache-2.0
 *
 * arena: allocates from fixed-size chunks. A large allocation gets its own chunk, which is linked
 * after the newest one, so that the free space there is still used.
 */
#include "core/base/arena.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/must.h"

enum { CHUNK_BYTES = 4096, ALIGN_BYTES = _Alignof(max_align_t) };

struct arena_chunk {
	struct arena_chunk *next;
	size_t len;
	_Alignas(max_align_t) uint8_t bytes[];
};

enum { CHUNK_PAYLOAD_BYTES = CHUNK_BYTES - sizeof(struct arena_chunk) };

void arena_init(struct arena *arena, size_t max_bytes)
{
	*arena = (struct arena){ .max_bytes = max_bytes };
}

void arena_fini(struct arena *arena)
{
	for (struct arena_chunk *chunk = arena->chunks, *next; chunk; chunk = next) {
		next = chunk->next;
		free(chunk);
	}
	arena_init(arena, arena->max_bytes);
}

/* With slow checks, a use after arena_reset() reads garbage instead of plausible stale data. */
static void chunk_poison(struct arena_chunk *chunk)
{
#if defined(MERIDIAN_SLOW_CHECKS)
	memset(chunk->bytes, 0xa5, chunk->len);
#else
	(void)chunk;
#endif
}

void arena_reset(struct arena *arena)
{
	struct arena_chunk *reused = NULL;

	for (struct arena_chunk *chunk = arena->chunks, *next; chunk; chunk = next) {
		next = chunk->next;
		if (!reused && chunk->len == CHUNK_PAYLOAD_BYTES)
			reused = chunk;
		else
			free(chunk);
	}
	arena_init(arena, arena->max_bytes);
	if (reused) {
		reused->next = NULL;
		chunk_poison(reused);
		arena->chunks = reused;
		arena->at = reused->bytes;
		arena->end = reused->bytes + reused->len;
	}
}

static struct arena_chunk *arena_chunk_new(size_t len)
{
	size_t total;

	if (__builtin_add_overflow(sizeof(struct arena_chunk), len, &total))
		return NULL;
	struct arena_chunk *chunk = malloc(total);
	if (chunk)
		chunk->len = len;
	return chunk;
}

__attribute__((cold)) static uint8_t *arena_fail(struct arena *arena)
{
	arena->n_failures++;
	return NULL;
}

/* Starts a new chunk of the standard size. */
static bool arena_extend(struct arena *arena)
{
	struct arena_chunk *chunk = arena_chunk_new(CHUNK_PAYLOAD_BYTES);

	if (!chunk)
		return false;
	chunk->next = arena->chunks;
	arena->chunks = chunk;
	arena->at = chunk->bytes;
	arena->end = chunk->bytes + chunk->len;
	return true;
}

static uint8_t *arena_take_large(struct arena *arena, size_t len)
{
	struct arena_chunk *chunk = arena_chunk_new(len);

	if (!chunk)
		return arena_fail(arena);
	if (arena->chunks) {
		chunk->next = arena->chunks->next;
		arena->chunks->next = chunk;
	} else {
		chunk->next = NULL;
		arena->chunks = chunk;
		arena->at = arena->end = chunk->bytes + len;
	}
	arena->used_bytes += len;
	return chunk->bytes;
}

/* Out of line, so that an allocation from the current chunk needs no stack frame. */
__attribute__((noinline)) static uint8_t *arena_take_from_new_chunk(struct arena *arena, size_t len)
{
	if (len > CHUNK_PAYLOAD_BYTES / 2)
		return arena_take_large(arena, len);
	if (!arena_extend(arena))
		return arena_fail(arena);
	arena->at += len;
	arena->used_bytes += len;
	return arena->at - len;
}

static inline uint8_t *arena_take_aligned(struct arena *arena, size_t len, size_t align)
{
	MUST(arena->used_bytes <= arena->max_bytes);
	size_t left = (size_t)(arena->end - arena->at);
	size_t pad = -(uintptr_t)arena->at & (align - 1);

	if (len > arena->max_bytes - arena->used_bytes)
		return arena_fail(arena);
	if (!arena->at || len > left || pad > left - len)
		return arena_take_from_new_chunk(arena, len);
	if (pad + len > arena->max_bytes - arena->used_bytes)
		return arena_fail(arena);
	uint8_t *at = arena->at + pad;
	arena->at = at + len;
	arena->used_bytes += pad + len;
	return at;
}

void *arena_take(struct arena *arena, size_t len)
{
	return arena_take_aligned(arena, len, ALIGN_BYTES);
}

uint8_t *arena_take_bytes(struct arena *arena, size_t len)
{
	return arena_take_aligned(arena, len, 1);
}

struct span arena_copy(struct arena *arena, struct span bytes)
{
	uint8_t *at = arena_take_bytes(arena, bytes.len);

	if (!at)
		return SPAN_NONE;
	if (bytes.len)
		memcpy(at, bytes.at, bytes.len);
	return span_of(at, bytes.len);
}

char *arena_copy_str(struct arena *arena, struct span bytes)
{
	if (bytes.len == SIZE_MAX)
		return NULL;
	uint8_t *at = arena_take_bytes(arena, bytes.len + 1);

	if (!at)
		return NULL;
	if (bytes.len)
		memcpy(at, bytes.at, bytes.len);
	at[bytes.len] = 0;
	return (char *)at;
}

char *arena_printf(struct arena *arena, const char *fmt, ...)
{
	va_list args, again;

	va_start(args, fmt);
	va_copy(again, args);
	int len = vsnprintf(NULL, 0, fmt, args);
	va_end(args);
	char *text = len < 0 ? NULL : (char *)arena_take_bytes(arena, (size_t)len + 1);
	if (text)
		vsnprintf(text, (size_t)len + 1, fmt, again);
	va_end(again);
	return text;
}
