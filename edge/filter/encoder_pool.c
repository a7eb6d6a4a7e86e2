/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_pool: reuse is LIFO, because the last encoder used is still in the CPU cache.
 */
#include "edge/filter/encoder_pool.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum { MAX_IDLE_BYTES = 16 << 20 };

struct encoder_pool {
	TAILQ_HEAD(encoder_idle, encoder) idle; /* owned; most recently used first */
	uint64_t idle_bytes, used_bytes, max_bytes;
};

int encoder_pool_new(uint64_t max_bytes, struct encoder_pool **ret_pool)
{
	struct encoder_pool *pool = calloc(1, sizeof(*pool));

	if (!pool)
		return err_new(-ENOMEM);
	TAILQ_INIT(&pool->idle);
	pool->max_bytes = max_bytes;
	*ret_pool = pool;
	return 0;
}

static void encoder_idle_remove(struct encoder_pool *pool, struct encoder *encoder)
{
	TAILQ_REMOVE(&pool->idle, encoder, idle);
	pool->idle_bytes -= encoder->bytes;
}

static void encoder_idle_shrink(struct encoder_pool *pool, uint64_t max_bytes)
{
	while (pool->idle_bytes > max_bytes) {
		struct encoder *oldest = TAILQ_LAST(&pool->idle, encoder_idle);
		encoder_idle_remove(pool, oldest);
		encoder_free(oldest);
	}
}

void encoder_pool_free(struct encoder_pool *pool)
{
	if (!pool)
		return;
	MUST(pool->used_bytes == 0);
	encoder_idle_shrink(pool, 0);
	free(pool);
}

void encoder_pool_set_max(struct encoder_pool *pool, uint64_t max_bytes)
{
	pool->max_bytes = max_bytes;
	if (!max_bytes)
		encoder_idle_shrink(pool, 0);
}

static struct encoder *encoder_idle_pop(struct encoder_pool *pool, enum coding coding,
					unsigned level)
{
	struct encoder *encoder;

	TAILQ_FOREACH (encoder, &pool->idle, idle) {
		if (encoder->coding != coding || encoder->level != level)
			continue;
		encoder_idle_remove(pool, encoder);
		return encoder;
	}
	return NULL;
}

struct encoder *encoder_pool_acquire(struct encoder_pool *pool, enum coding coding, unsigned level)
{
	if (pool->used_bytes >= pool->max_bytes)
		return NULL;
	struct encoder *encoder = encoder_idle_pop(pool, coding, level);
	if (!encoder && encoder_new(coding, level, &encoder) < 0)
		return NULL;
	if (encoder_begin(encoder) < 0) {
		encoder_free(encoder);
		return NULL;
	}
	encoder->pool = pool;
	pool->used_bytes += encoder->bytes;
	return encoder;
}

void encoder_pool_release(struct encoder *encoder)
{
	if (!encoder)
		return;
	struct encoder_pool *pool = encoder->pool;
	pool->used_bytes -= encoder->bytes;
	pool->idle_bytes += encoder->bytes;
	TAILQ_INSERT_HEAD(&pool->idle, encoder, idle);
	encoder_idle_shrink(pool, pool->max_bytes ? MAX_IDLE_BYTES : 0);
}
