/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_igzip: the fast levels of gzip, by ISA-L.
 */
#include <isa-l/igzip_lib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

struct igzip_coder {
	struct coder base;
	struct isal_zstream stream;
	uint8_t level_bytes[]; /* the level's work buffer */
};

static size_t level_size(unsigned level)
{
	static const size_t sizes[] = { ISAL_DEF_LVL0_DEFAULT, ISAL_DEF_LVL1_DEFAULT,
					ISAL_DEF_LVL2_DEFAULT, ISAL_DEF_LVL3_DEFAULT };

	_Static_assert(ARRAY_LEN(sizes) == IGZIP_MAX_LEVEL + 1, "a size for each level");
	return sizes[level];
}

static struct igzip_coder *igzip_of(struct coder *coder)
{
	return CONTAINER_OF(coder, struct igzip_coder, base);
}

static int begin(struct coder *coder)
{
	struct isal_zstream *stream = &igzip_of(coder)->stream;

	stream->gzip_flag = IGZIP_GZIP; /* writing the gzip header changed it */
	isal_deflate_reset(stream);
	return 0;
}

/* True if all output is written: the stream is before the next block, or after the last. */
static bool is_out(const struct isal_zstream *stream, enum coder_want want)
{
	enum isal_zstate_state state = stream->internal_state.state;

	if (want == CODER_TAKE)
		return stream->avail_in == 0 && stream->avail_out > 0;
	return state == (want == CODER_END ? ZSTATE_END : ZSTATE_NEW_HDR);
}

static int run(struct coder *coder, struct coder_io *io, enum coder_want want)
{
	struct isal_zstream *stream = &igzip_of(coder)->stream;

	memcpy(&stream->next_in, &io->in.at, sizeof(stream->next_in)); /* drops the const */
	stream->avail_in = (uint32_t)io->in.len;
	stream->next_out = io->out;
	stream->avail_out = (uint32_t)io->room;
	stream->flush = want == CODER_FLUSH ? SYNC_FLUSH : NO_FLUSH;
	stream->end_of_stream = want == CODER_END;
	if (isal_deflate(stream) != COMP_OK)
		return err_new(-EIO);
	io->in = span_from(io->in, io->in.len - stream->avail_in);
	io->out = stream->next_out;
	io->room = stream->avail_out;
	return is_out(stream, want) ? CODER_DONE : CODER_FULL;
}

static void drop(struct coder *coder)
{
	free(igzip_of(coder));
}

static const struct coder_ops ops = { .begin = begin, .run = run, .free = drop };

int igzip_coder_new(unsigned level, struct coder **ret_coder)
{
	struct igzip_coder *coder = malloc(sizeof(*coder) + level_size(level));

	if (!coder)
		return err_new(-ENOMEM);
	coder->base = (struct coder){ .ops = &ops, .bytes = sizeof(*coder) + level_size(level) };
	isal_deflate_init(&coder->stream);
	coder->stream.level = level;
	coder->stream.level_buf = coder->level_bytes;
	coder->stream.level_buf_size = (uint32_t)level_size(level);
	*ret_coder = &coder->base;
	return 0;
}
