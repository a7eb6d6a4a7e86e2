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

struct zstd_coder {
	struct coder base;
	ZSTD_CCtx *stream;
};

static struct zstd_coder *zstd_of(struct coder *coder)
{
	return CONTAINER_OF(coder, struct zstd_coder, base);
}

static int begin(struct coder *coder)
{
	size_t r = ZSTD_CCtx_reset(zstd_of(coder)->stream, ZSTD_reset_session_only);

	return ZSTD_isError(r) ? err_new(-EIO) : 0;
}

static int run(struct coder *coder, struct coder_io *io, enum coder_want want)
{
	static const ZSTD_EndDirective directives[] = { [CODER_TAKE] = ZSTD_e_continue,
							[CODER_FLUSH] = ZSTD_e_flush,
							[CODER_END] = ZSTD_e_end };
	ZSTD_inBuffer in = { io->in.at, io->in.len, 0 };
	ZSTD_outBuffer out = { io->out, io->room, 0 };

	size_t left = ZSTD_compressStream2(zstd_of(coder)->stream, &out, &in, directives[want]);
	if (ZSTD_isError(left))
		return err_new(-EIO);
	io->in = span_from(io->in, in.pos);
	io->out += out.pos;
	io->room -= out.pos;
	if (want == CODER_TAKE) /* output may stay buffered */
		return io->in.len ? CODER_FULL : CODER_DONE;
	return left ? CODER_FULL : CODER_DONE;
}

static void drop(struct coder *coder)
{
	ZSTD_freeCCtx(zstd_of(coder)->stream);
	free(zstd_of(coder));
}

static const struct coder_ops ops = { .begin = begin, .run = run, .free = drop };

static bool parameters_set(ZSTD_CCtx *stream, unsigned level)
{
	return !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_compressionLevel, (int)level)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_windowLog, WINDOW_LOG)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_hashLog, HASH_LOG)) &&
	       !ZSTD_isError(ZSTD_CCtx_setParameter(stream, ZSTD_c_chainLog, CHAIN_LOG));
}

int zstd_coder_new(unsigned level, struct coder **ret_coder)
{
	struct zstd_coder *coder = calloc(1, sizeof(*coder));

	if (!coder)
		return err_new(-ENOMEM);
	coder->base = (struct coder){ .ops = &ops, .bytes = STATE_BYTES };
	coder->stream = ZSTD_createCCtx();
	if (!coder->stream || !parameters_set(coder->stream, level)) {
		drop(&coder->base);
		return err_new(-ENOMEM);
	}
	*ret_coder = &coder->base;
	return 0;
}
