/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder: gzip has two backends. ISA-L needs a quarter of zlib's CPU for the same output size, but
 * lacks the high levels (docs/internals/proxy.md).
 */
#include "edge/filter/encoder.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

struct coding_info {
	struct span name;
	unsigned max_level;
};
static const struct coding_info codings[] = {
#define X(ID, name, max_level)                                                                     \
	[CODING_##ID] = { { (const uint8_t *)(name), sizeof(name) - 1 }, max_level },
	CODINGS(X)
#undef X
};

struct span coding_name(enum coding coding)
{
	MUST((size_t)coding < N_CODINGS);
	return codings[coding].name;
}

static int encoder_backend_new(enum coding coding, unsigned level, struct encoder **ret_encoder)
{
	switch (coding) {
	case CODING_ZSTD:
		return err_pass(zstd_encoder_new(level, ret_encoder));
	case CODING_BR:
		return err_pass(brotli_encoder_new(level, ret_encoder));
	case CODING_GZIP:
		return level <= IGZIP_MAX_LEVEL ? err_pass(igzip_encoder_new(level, ret_encoder))
						: err_pass(zlib_encoder_new(level, ret_encoder));
	case N_CODINGS:
		break;
	}
	UNREACHABLE();
}

int encoder_new(enum coding coding, unsigned level, struct encoder **ret_encoder)
{
	MUST(level >= 1 && level <= codings[coding].max_level);
	int r = encoder_backend_new(coding, level, ret_encoder);
	if (r < 0)
		return err_pass(r);
	(*ret_encoder)->coding = coding;
	(*ret_encoder)->level = level;
	return 0;
}

void encoder_free(struct encoder *encoder)
{
	if (encoder)
		encoder->ops->free(encoder);
}

int encoder_begin(struct encoder *encoder)
{
	encoder->unflushed = false;
	return err_pass(encoder->ops->begin(encoder));
}

int encoder_run(struct encoder *encoder, struct encoder_io *io, enum encoder_op op)
{
	MUST(io->space >= ENCODER_MIN_SPACE && (op == ENCODER_WRITE || io->in.len == 0));
	/* Some libraries would write an empty block on each flush. */
	if (op == ENCODER_FLUSH && !encoder->unflushed)
		return ENCODER_DONE;
	int r = encoder->ops->run(encoder, io, op);
	if (r < 0)
		return err_pass(r);
	encoder->unflushed = op != ENCODER_FLUSH || r == ENCODER_FULL;
	return r;
}

/* ---- the pool ---- */

/* Reuse is LIFO, because the last encoder used is still in the CPU cache. */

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
