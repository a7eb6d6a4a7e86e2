/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_pool: reuse is LIFO, because the last encoder used is still in the CPU cache.
 */
#include "edge/filter/encoder_pool.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum { MAX_IDLE_BYTES = 16 << 20 };

struct coder_pool {
	TAILQ_HEAD(coder_idle, coder) idle; /* owned; most recently used first */
	uint64_t idle_bytes, out_bytes, max_bytes;
};

int coder_pool_new(uint64_t max_bytes, struct coder_pool **ret_pool)
{
	struct coder_pool *pool = calloc(1, sizeof(*pool));

	if (!pool)
		return err_new(-ENOMEM);
	TAILQ_INIT(&pool->idle);
	pool->max_bytes = max_bytes;
	*ret_pool = pool;
	return 0;
}

static void idle_remove(struct coder_pool *pool, struct coder *coder)
{
	TAILQ_REMOVE(&pool->idle, coder, idle);
	pool->idle_bytes -= coder->bytes;
}

static void idle_shrink(struct coder_pool *pool, uint64_t max_bytes)
{
	while (pool->idle_bytes > max_bytes) {
		struct coder *oldest = TAILQ_LAST(&pool->idle, coder_idle);
		idle_remove(pool, oldest);
		coder_free(oldest);
	}
}

void coder_pool_free(struct coder_pool *pool)
{
	if (!pool)
		return;
	MUST(pool->out_bytes == 0);
	idle_shrink(pool, 0);
	free(pool);
}

void coder_pool_set_max(struct coder_pool *pool, uint64_t max_bytes)
{
	pool->max_bytes = max_bytes;
	if (!max_bytes)
		idle_shrink(pool, 0);
}

static struct coder *idle_take(struct coder_pool *pool, enum coding coding, unsigned level)
{
	struct coder *coder;

	TAILQ_FOREACH (coder, &pool->idle, idle) {
		if (coder->coding != coding || coder->level != level)
			continue;
		idle_remove(pool, coder);
		return coder;
	}
	return NULL;
}

struct coder *coder_pool_take(struct coder_pool *pool, enum coding coding, unsigned level)
{
	if (pool->out_bytes >= pool->max_bytes)
		return NULL;
	struct coder *coder = idle_take(pool, coding, level);
	if (!coder && coder_new(coding, level, &coder) < 0)
		return NULL;
	if (coder_begin(coder) < 0) {
		coder_free(coder);
		return NULL;
	}
	coder->pool = pool;
	pool->out_bytes += coder->bytes;
	return coder;
}

void coder_pool_give(struct coder *coder)
{
	if (!coder)
		return;
	struct coder_pool *pool = coder->pool;
	pool->out_bytes -= coder->bytes;
	pool->idle_bytes += coder->bytes;
	TAILQ_INSERT_HEAD(&pool->idle, coder, idle);
	idle_shrink(pool, pool->max_bytes ? MAX_IDLE_BYTES : 0);
}
