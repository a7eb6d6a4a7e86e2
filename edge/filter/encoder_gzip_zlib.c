/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_gzip_zlib: the high levels of gzip.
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

struct zlib_encoder {
	struct encoder base;
	z_stream stream;
};

static struct zlib_encoder *zlib_of(struct encoder *encoder)
{
	return CONTAINER_OF(encoder, struct zlib_encoder, base);
}

static int zlib_begin(struct encoder *encoder)
{
	return deflateReset(&zlib_of(encoder)->stream) == Z_OK ? 0 : err_new(-EIO);
}

static int zlib_run(struct encoder *encoder, struct encoder_io *io, enum encoder_op op)
{
	static const int flushes[] = { [ENCODER_WRITE] = Z_NO_FLUSH,
				       [ENCODER_FLUSH] = Z_SYNC_FLUSH,
				       [ENCODER_END] = Z_FINISH };
	z_stream *stream = &zlib_of(encoder)->stream;

	stream->next_in = io->in.at;
	stream->avail_in = (uInt)io->in.len;
	stream->next_out = io->out;
	stream->avail_out = (uInt)io->space;
	int r = deflate(stream, flushes[op]);
	if (r != Z_OK && r != Z_STREAM_END && r != Z_BUF_ERROR) /* Z_BUF_ERROR: nothing to do */
		return err_new(-EIO);
	io->in = span_from(io->in, io->in.len - stream->avail_in);
	io->out = stream->next_out;
	io->space = stream->avail_out;
	if (op == ENCODER_END)
		return r == Z_STREAM_END ? ENCODER_DONE : ENCODER_FULL;
	return stream->avail_out ? ENCODER_DONE : ENCODER_FULL;
}

static void zlib_free(struct encoder *encoder)
{
	deflateEnd(&zlib_of(encoder)->stream);
	free(zlib_of(encoder));
}

static const struct encoder_ops ops = { .begin = zlib_begin, .run = zlib_run, .free = zlib_free };

int zlib_encoder_new(unsigned level, struct encoder **ret_encoder)
{
	struct zlib_encoder *encoder = calloc(1, sizeof(*encoder));

	if (!encoder)
		return err_new(-ENOMEM);
	encoder->base = (struct encoder){ .ops = &ops, .bytes = STATE_BYTES };
	if (deflateInit2(&encoder->stream, (int)level, Z_DEFLATED, MAX_WBITS + GZIP_WRAPPER,
			 MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK) {
		free(encoder);
		return err_new(-ENOMEM);
	}
	*ret_encoder = &encoder->base;
	return 0;
}
