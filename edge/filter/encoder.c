/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder: gzip has two backends. ISA-L needs a quarter of zlib's CPU for the same output size, but
 * lacks the high levels (docs/internals/proxy.md).
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/filter/encoder_priv.h"

struct coding_facts {
	struct span name;
	unsigned max_level;
};
static const struct coding_facts codings[] = {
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

static int side_new(enum coding coding, unsigned level, struct coder **ret_coder)
{
	switch (coding) {
	case CODING_ZSTD:
		return err_pass(zstd_coder_new(level, ret_coder));
	case CODING_BR:
		return err_pass(brotli_coder_new(level, ret_coder));
	case CODING_GZIP:
		return level <= IGZIP_MAX_LEVEL ? err_pass(igzip_coder_new(level, ret_coder))
						: err_pass(zlib_coder_new(level, ret_coder));
	case N_CODINGS:
		break;
	}
	UNREACHABLE();
}

int coder_new(enum coding coding, unsigned level, struct coder **ret_coder)
{
	MUST(level >= 1 && level <= codings[coding].max_level);
	int r = side_new(coding, level, ret_coder);
	if (r < 0)
		return err_pass(r);
	(*ret_coder)->coding = coding;
	(*ret_coder)->level = level;
	return 0;
}

void coder_free(struct coder *coder)
{
	if (coder)
		coder->ops->free(coder);
}

int coder_begin(struct coder *coder)
{
	coder->held = false;
	return err_pass(coder->ops->begin(coder));
}

int coder_run(struct coder *coder, struct coder_io *io, enum coder_want want)
{
	MUST(io->room >= CODER_MIN_ROOM && (want == CODER_TAKE || io->in.len == 0));
	/* Some libraries would write an empty block on each flush. */
	if (want == CODER_FLUSH && !coder->held)
		return CODER_DONE;
	int r = coder->ops->run(coder, io, want);
	if (r < 0)
		return err_pass(r);
	coder->held = want != CODER_FLUSH || r == CODER_FULL;
	return r;
}
