/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_zlib: the high levels of gzip.
 */
#define ZLIB_CONST
#include <zlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum {
	GZIP_WRAPPER = 16,
	/* zconf.h: 1 << (windowBits + 2), and 1 << (memLevel + 9). */
	STATE_BYTES = (1 << (MAX_WBITS + 2)) + (1 << (MAX_MEM_LEVEL + 9)),
};

struct zlib_coder {
	struct coder base;
	z_stream stream;
};

static struct zlib_coder *zlib_of(struct coder *coder)
{
	return CONTAINER_OF(coder, struct zlib_coder, base);
}

static int begin(struct coder *coder)
{
	return deflateReset(&zlib_of(coder)->stream) == Z_OK ? 0 : err_new(-EIO);
}

static int run(struct coder *coder, struct coder_io *io, enum coder_want want)
{
	static const int flushes[] = {
		[CODER_TAKE] = Z_NO_FLUSH, [CODER_FLUSH] = Z_SYNC_FLUSH, [CODER_END] = Z_FINISH
	};
	z_stream *stream = &zlib_of(coder)->stream;

	stream->next_in = io->in.at;
	stream->avail_in = (uInt)io->in.len;
	stream->next_out = io->out;
	stream->avail_out = (uInt)io->room;
	int r = deflate(stream, flushes[want]);
	if (r != Z_OK && r != Z_STREAM_END && r != Z_BUF_ERROR) /* Z_BUF_ERROR: nothing to do */
		return err_new(-EIO);
	io->in = span_from(io->in, io->in.len - stream->avail_in);
	io->out = stream->next_out;
	io->room = stream->avail_out;
	if (want == CODER_END)
		return r == Z_STREAM_END ? CODER_DONE : CODER_FULL;
	return stream->avail_out ? CODER_DONE : CODER_FULL;
}

static void drop(struct coder *coder)
{
	deflateEnd(&zlib_of(coder)->stream);
	free(zlib_of(coder));
}

static const struct coder_ops ops = { .begin = begin, .run = run, .free = drop };

int zlib_coder_new(unsigned level, struct coder **ret_coder)
{
	struct zlib_coder *coder = calloc(1, sizeof(*coder));

	if (!coder)
		return err_new(-ENOMEM);
	coder->base = (struct coder){ .ops = &ops, .bytes = STATE_BYTES };
	if (deflateInit2(&coder->stream, (int)level, Z_DEFLATED, MAX_WBITS + GZIP_WRAPPER,
			 MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK) {
		free(coder);
		return err_new(-ENOMEM);
	}
	*ret_coder = &coder->base;
	return 0;
}
