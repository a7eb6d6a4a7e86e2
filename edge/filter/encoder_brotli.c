/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_brotli: the library cannot reset a state, so each body needs a new one. Freed blocks are
 * cached here, because the next state allocates the same sizes.
 */
#include <brotli/encode.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

enum { WINDOW_LOG = 18, MAX_KEPT = 32 };

struct kept {
	void *at; /* owned; NULL: none */
	size_t size;
	bool out; /* by the library */
};

struct brotli_coder {
	struct coder base;
	BrotliEncoderState *state; /* NULL: no body was started */
	struct kept kept[MAX_KEPT];
};

static struct brotli_coder *brotli_of(struct coder *coder)
{
	return CONTAINER_OF(coder, struct brotli_coder, base);
}

static void *take(void *arg, size_t size)
{
	struct brotli_coder *coder = arg;
	struct kept *free_place = NULL;

	for (size_t i = 0; i < MAX_KEPT; i++) {
		struct kept *kept = &coder->kept[i];
		if (kept->out)
			continue;
		if (kept->at && kept->size == size) {
			kept->out = true;
			return kept->at;
		}
		if (!free_place || (free_place->at && !kept->at))
			free_place = kept;
	}
	void *at = malloc(size);
	if (at && free_place) {
		free(free_place->at);
		*free_place = (struct kept){ at, size, true };
	}
	return at;
}

static void give(void *arg, void *at)
{
	struct brotli_coder *coder = arg;

	for (size_t i = 0; at && i < MAX_KEPT; i++) {
		if (coder->kept[i].at == at) {
			coder->kept[i].out = false;
			return;
		}
	}
	free(at);
}

static void end(struct brotli_coder *coder)
{
	if (coder->state)
		BrotliEncoderDestroyInstance(TAKE(coder->state));
}

static int begin(struct coder *base)
{
	struct brotli_coder *coder = brotli_of(base);

	end(coder);
	coder->state = BrotliEncoderCreateInstance(take, give, coder);
	if (!coder->state)
		return err_new(-ENOMEM);
	if (!BrotliEncoderSetParameter(coder->state, BROTLI_PARAM_QUALITY, base->level) ||
	    !BrotliEncoderSetParameter(coder->state, BROTLI_PARAM_LGWIN, WINDOW_LOG))
		return err_new(-EIO);
	return 0;
}

static int run(struct coder *base, struct coder_io *io, enum coder_want want)
{
	static const BrotliEncoderOperation operations[] = {
		[CODER_TAKE] = BROTLI_OPERATION_PROCESS,
		[CODER_FLUSH] = BROTLI_OPERATION_FLUSH,
		[CODER_END] = BROTLI_OPERATION_FINISH,
	};
	BrotliEncoderState *state = brotli_of(base)->state;

	if (!BrotliEncoderCompressStream(state, operations[want], &io->in.len, &io->in.at,
					 &io->room, &io->out, NULL))
		return err_new(-EIO);
	bool more = io->in.len || BrotliEncoderHasMoreOutput(state) ||
		    (want == CODER_END && !BrotliEncoderIsFinished(state));
	return more ? CODER_FULL : CODER_DONE;
}

static void drop(struct coder *base)
{
	struct brotli_coder *coder = brotli_of(base);

	end(coder);
	for (size_t i = 0; i < MAX_KEPT; i++)
		free(coder->kept[i].at);
	free(coder);
}

static const struct coder_ops ops = { .begin = begin, .run = run, .free = drop };

/* Measured. */
static size_t state_bytes(unsigned level)
{
	static const unsigned kib[] = { [4] = 2100, [5] = 2700, [6] = 3700 };

	return (level < 4 ? 1200 : kib[level]) * 1024UL;
}

int brotli_coder_new(unsigned level, struct coder **ret_coder)
{
	struct brotli_coder *coder = calloc(1, sizeof(*coder));

	if (!coder)
		return err_new(-ENOMEM);
	coder->base = (struct coder){ .ops = &ops, .bytes = state_bytes(level) };
	*ret_coder = &coder->base;
	return 0;
}
