/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_gzip_isal: the fast levels of gzip, by ISA-L.
 */
#include <isa-l/igzip_lib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

struct igzip_encoder {
	struct encoder base;
	struct isal_zstream stream;
	uint8_t level_bytes[]; /* the level's work buffer */
};

static size_t igzip_level_size(unsigned level)
{
	static const size_t sizes[] = { ISAL_DEF_LVL0_DEFAULT, ISAL_DEF_LVL1_DEFAULT,
					ISAL_DEF_LVL2_DEFAULT, ISAL_DEF_LVL3_DEFAULT };

	_Static_assert(ARRAY_LEN(sizes) == IGZIP_MAX_LEVEL + 1, "a size for each level");
	return sizes[level];
}

static struct igzip_encoder *igzip_of(struct encoder *encoder)
{
	return CONTAINER_OF(encoder, struct igzip_encoder, base);
}

static int igzip_begin(struct encoder *encoder)
{
	struct isal_zstream *stream = &igzip_of(encoder)->stream;

	stream->gzip_flag = IGZIP_GZIP; /* writing the gzip header changed it */
	isal_deflate_reset(stream);
	return 0;
}

/* True if all output is written: the stream is before the next block, or after the last. */
static bool igzip_is_drained(const struct isal_zstream *stream, enum encoder_op op)
{
	enum isal_zstate_state state = stream->internal_state.state;

	if (op == ENCODER_WRITE)
		return stream->avail_in == 0 && stream->avail_out > 0;
	return state == (op == ENCODER_END ? ZSTATE_END : ZSTATE_NEW_HDR);
}

static int igzip_run(struct encoder *encoder, struct encoder_io *io, enum encoder_op op)
{
	struct isal_zstream *stream = &igzip_of(encoder)->stream;

	memcpy(&stream->next_in, &io->in.at, sizeof(stream->next_in)); /* drops the const */
	stream->avail_in = (uint32_t)io->in.len;
	stream->next_out = io->out;
	stream->avail_out = (uint32_t)io->space;
	stream->flush = op == ENCODER_FLUSH ? SYNC_FLUSH : NO_FLUSH;
	stream->end_of_stream = op == ENCODER_END;
	if (isal_deflate(stream) != COMP_OK)
		return err_new(-EIO);
	io->in = span_from(io->in, io->in.len - stream->avail_in);
	io->out = stream->next_out;
	io->space = stream->avail_out;
	return igzip_is_drained(stream, op) ? ENCODER_DONE : ENCODER_FULL;
}

static void igzip_free(struct encoder *encoder)
{
	free(igzip_of(encoder));
}

static const struct encoder_ops ops = { .begin = igzip_begin,
					.run = igzip_run,
					.free = igzip_free };

int igzip_encoder_new(unsigned level, struct encoder **ret_encoder)
{
	struct igzip_encoder *encoder = malloc(sizeof(*encoder) + igzip_level_size(level));

	if (!encoder)
		return err_new(-ENOMEM);
	encoder->base = (struct encoder){ .ops = &ops,
					  .bytes = sizeof(*encoder) + igzip_level_size(level) };
	isal_deflate_init(&encoder->stream);
	encoder->stream.level = level;
	encoder->stream.level_buf = encoder->level_bytes;
	encoder->stream.level_buf_size = (uint32_t)igzip_level_size(level);
	*ret_encoder = &encoder->base;
	return 0;
}
