/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder: gzip has two backends. ISA-L needs a quarter of zlib's CPU for the same output size, but
 * lacks the high levels (docs/internals/proxy.md).
 */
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
