/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_zstd: uses tables and a window sized for web content. The library's defaults suit
 * archives, and take four times the memory to save 1% of the size.
 */
#include <zstd.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum {
	WINDOW_LOG = 18,
	HASH_LOG = 16,
	CHAIN_LOG = 16,
	STATE_BYTES = 1500 << 10, /* from ZSTD_sizeof_CCtx() */
};

struct zstd_encoder {
	struct encoder base;
	ZSTD_CCtx *stream;
};

static struct zstd_encoder *zstd_of(struct encoder *encoder)
{
	return CONTAINER_OF(encoder, struct zstd_encoder, base);
}

static int zstd_begin(struct encoder *encoder)
{
	size_t r = ZSTD_CCtx_reset(zstd_of(encoder)->stream, ZSTD_reset_session_only);

	return ZSTD_isError(r) ? err_new(-EIO) : 0;
}

static int zstd_run(struct encoder *encoder, struct encoder_io *io, enum encoder_op op)
{
	static const ZSTD_EndDirective directives[] = { [ENCODER_WRITE] = ZSTD_e_continue,
							[ENCODER_FLUSH] = ZSTD_e_flush,
							[ENCODER_END] = ZSTD_e_end };
	ZSTD_inBuffer in = { io->in.at, io->in.len, 0 };
	ZSTD_outBuffer out = { io->out, io->space, 0 };

	size_t left = ZSTD_compressStream2(zstd_of(encoder)->stream, &out, &in, directives[op]);
	if (ZSTD_isError(left))
		return err_new(-EIO);
	io->in = span_from(io->in, in.pos);
	io->out += out.pos;
	io->space -= out.pos;
	if (op == ENCODER_WRITE) /* output may stay buffered */
		return io->in.len ? ENCODER_FULL : ENCODER_DONE;
	return left ? ENCODER_FULL : ENCODER_DONE;
}

static void zstd_free(struct encoder *encoder)
{
	ZSTD_freeCCtx(zstd_of(encoder)->stream);
	free(zstd_of(encoder));
}

static const struct encoder_ops ops = { .begin = zstd_begin, .run = zstd_run, .free = zstd_free };

static bool zstd_set_parameters(ZSTD_CCtx *stream, unsigned level)
{
	return !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_compressionLevel, (int)level)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_windowLog, WINDOW_LOG)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_hashLog, HASH_LOG)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_chainLog, CHAIN_LOG));
}

int zstd_encoder_new(unsigned level, struct encoder **ret_encoder)
{
	struct zstd_encoder *encoder = calloc(1, sizeof(*encoder));

	if (!encoder)
		return err_new(-ENOMEM);
	encoder->base = (struct encoder){ .ops = &ops, .bytes = STATE_BYTES };
	encoder->stream = ZSTD_createCCtx();
	if (!encoder->stream || !zstd_set_parameters(encoder->stream, level)) {
		zstd_free(&encoder->base);
		return err_new(-ENOMEM);
	}
	*ret_encoder = &encoder->base;
	return 0;
}
