/* SPDX-License-Identifier: Apache-2.0
 *
 * decoder: what a client does with a body in one of the codings, as it comes.
 */
#pragma once

#include <brotli/decode.h>
#include <zlib.h>
#include <zstd.h>

#include "core/base/obj.h"
#include "edge/filter/encoder.h"

struct decoder {
	enum coding coding;
	z_stream gzip;
	BrotliDecoderState *br;
	ZSTD_DStream *zstd;
	uint8_t *out; /* owned */
	size_t len, max_len;
	bool ended; /* the body says so itself */
};

static inline void decoder_init(struct decoder *decoder, enum coding coding, size_t max_len)
{
	*decoder = (struct decoder){ .coding = coding, .out = malloc(max_len), .max_len = max_len };
	if (coding == CODING_GZIP)
		MUST(inflateInit2(&decoder->gzip, MAX_WBITS + 16) == Z_OK);
	if (coding == CODING_BR)
		decoder->br = BrotliDecoderCreateInstance(NULL, NULL, NULL);
	if (coding == CODING_ZSTD)
		decoder->zstd = ZSTD_createDStream();
}

static inline void decoder_fini(struct decoder *decoder)
{
	if (decoder->coding == CODING_GZIP)
		inflateEnd(&decoder->gzip);
	if (decoder->br)
		BrotliDecoderDestroyInstance(decoder->br);
	ZSTD_freeDStream(decoder->zstd);
	free(decoder->out);
}

static inline bool decoder_gzip(struct decoder *decoder, struct span in)
{
	z_stream *stream = &decoder->gzip;

	stream->next_in = (uint8_t *)(uintptr_t)in.at;
	stream->avail_in = (uInt)in.len;
	stream->next_out = decoder->out + decoder->len;
	stream->avail_out = (uInt)(decoder->max_len - decoder->len);
	int r = inflate(stream, Z_SYNC_FLUSH);
	decoder->len = decoder->max_len - stream->avail_out;
	decoder->ended = r == Z_STREAM_END;
	return (r == Z_OK || r == Z_STREAM_END || r == Z_BUF_ERROR) && stream->avail_in == 0;
}

static inline bool decoder_br(struct decoder *decoder, struct span in)
{
	uint8_t *out = decoder->out + decoder->len;
	size_t room = decoder->max_len - decoder->len;

	BrotliDecoderResult r =
		BrotliDecoderDecompressStream(decoder->br, &in.len, &in.at, &room, &out, NULL);
	decoder->len = decoder->max_len - room;
	decoder->ended = r == BROTLI_DECODER_RESULT_SUCCESS;
	return r != BROTLI_DECODER_RESULT_ERROR && in.len == 0;
}

static inline bool decoder_zstd(struct decoder *decoder, struct span in)
{
	ZSTD_inBuffer from = { in.at, in.len, 0 };
	ZSTD_outBuffer to = { decoder->out, decoder->max_len, decoder->len };
	size_t r = 1;

	while (from.pos < from.size && !ZSTD_isError(r))
		r = ZSTD_decompressStream(decoder->zstd, &to, &from);
	decoder->len = to.pos;
	decoder->ended = r == 0;
	return !ZSTD_isError(r);
}

/* False: it is not what a coder makes, or more than fits. */
static inline bool decoder_take(struct decoder *decoder, struct span in)
{
	if (in.len == 0)
		return true;
	switch (decoder->coding) {
	case CODING_GZIP:
		return decoder_gzip(decoder, in);
	case CODING_BR:
		return decoder_br(decoder, in);
	case CODING_ZSTD:
		return decoder_zstd(decoder, in);
	case N_CODINGS:
		break;
	}
	return false;
}
