/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_brotli: the library cannot reset a state, so each body needs a new one. Freed blocks are
 * cached here, because the next state allocates the same sizes.
 */
#include <brotli/encode.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum { WINDOW_LOG = 18, MAX_BLOCKS = 32 };

struct brotli_block {
	void *at; /* owned; NULL: none */
	size_t size;
	bool in_use; /* by the library */
};

struct brotli_encoder {
	struct encoder base;
	BrotliEncoderState *state; /* NULL: no body was started */
	struct brotli_block blocks[MAX_BLOCKS];
};

static struct brotli_encoder *brotli_of(struct encoder *encoder)
{
	return CONTAINER_OF(encoder, struct brotli_encoder, base);
}

static void *brotli_alloc_block(void *arg, size_t size)
{
	struct brotli_encoder *encoder = arg;
	struct brotli_block *spare = NULL;

	for (size_t i = 0; i < MAX_BLOCKS; i++) {
		struct brotli_block *block = &encoder->blocks[i];
		if (block->in_use)
			continue;
		if (block->at && block->size == size) {
			block->in_use = true;
			return block->at;
		}
		if (!spare || (spare->at && !block->at))
			spare = block;
	}
	void *at = malloc(size);
	if (at && spare) {
		free(spare->at);
		*spare = (struct brotli_block){ at, size, true };
	}
	return at;
}

static void brotli_release_block(void *arg, void *at)
{
	struct brotli_encoder *encoder = arg;

	for (size_t i = 0; at && i < MAX_BLOCKS; i++) {
		if (encoder->blocks[i].at == at) {
			encoder->blocks[i].in_use = false;
			return;
		}
	}
	free(at);
}

static void brotli_end(struct brotli_encoder *encoder)
{
	if (encoder->state)
		BrotliEncoderDestroyInstance(TAKE(encoder->state));
}

static int brotli_begin(struct encoder *base)
{
	struct brotli_encoder *encoder = brotli_of(base);

	brotli_end(encoder);
	encoder->state =
		BrotliEncoderCreateInstance(brotli_alloc_block, brotli_release_block, encoder);
	if (!encoder->state)
		return err_new(-ENOMEM);
	if (!BrotliEncoderSetParameter(encoder->state, BROTLI_PARAM_QUALITY, base->level) ||
	    !BrotliEncoderSetParameter(encoder->state, BROTLI_PARAM_LGWIN, WINDOW_LOG))
		return err_new(-EIO);
	return 0;
}

static int brotli_run(struct encoder *base, struct encoder_io *io, enum encoder_op op)
{
	static const BrotliEncoderOperation operations[] = {
		[ENCODER_WRITE] = BROTLI_OPERATION_PROCESS,
		[ENCODER_FLUSH] = BROTLI_OPERATION_FLUSH,
		[ENCODER_END] = BROTLI_OPERATION_FINISH,
	};
	BrotliEncoderState *state = brotli_of(base)->state;

	if (!BrotliEncoderCompressStream(state, operations[op], &io->in.len, &io->in.at, &io->space,
					 &io->out, NULL))
		return err_new(-EIO);
	bool more = io->in.len || BrotliEncoderHasMoreOutput(state) ||
		    (op == ENCODER_END && !BrotliEncoderIsFinished(state));
	return more ? ENCODER_FULL : ENCODER_DONE;
}

static void brotli_free(struct encoder *base)
{
	struct brotli_encoder *encoder = brotli_of(base);

	brotli_end(encoder);
	for (size_t i = 0; i < MAX_BLOCKS; i++)
		free(encoder->blocks[i].at);
	free(encoder);
}

static const struct encoder_ops ops = { .begin = brotli_begin,
					.run = brotli_run,
					.free = brotli_free };

/* Measured. */
static size_t brotli_state_bytes(unsigned level)
{
	static const unsigned kib[] = { [4] = 2100, [5] = 2700, [6] = 3700 };

	return (level < 4 ? 1200 : kib[level]) * 1024UL;
}

int brotli_encoder_new(unsigned level, struct encoder **ret_encoder)
{
	struct brotli_encoder *encoder = calloc(1, sizeof(*encoder));

	if (!encoder)
		return err_new(-ENOMEM);
	encoder->base = (struct encoder){ .ops = &ops, .bytes = brotli_state_bytes(level) };
	*ret_encoder = &encoder->base;
	return 0;
}
