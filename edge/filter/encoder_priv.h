/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_priv: the interface of the compression backends. Each embeds struct encoder.
 */
#pragma once

#include "edge/filter/encoder.h"

#include <bsd/sys/queue.h>

struct coder_ops {
	int (*begin)(struct coder *coder);
	/* Like encoder_run(), but never called for an empty flush. */
	int (*run)(struct coder *coder, struct coder_io *io, enum coder_want want);
	void (*free)(struct coder *coder);
};

struct coder {
	const struct coder_ops *ops;
	enum coding coding;
	unsigned level;
	size_t bytes;            /* approximate memory use */
	bool held;               /* input was consumed since the last flush */
	TAILQ_ENTRY(coder) idle; /* encoder_pool.c */
	struct coder_pool *pool; /* encoder_pool.c */
};

/* These set `ops` and `bytes`; encoder_new() sets the rest. Errors: -ENOMEM. */
int igzip_coder_new(unsigned level, struct coder **ret_coder); /* gzip 1 to 3 */
int zlib_coder_new(unsigned level, struct coder **ret_coder);  /* gzip */
int brotli_coder_new(unsigned level, struct coder **ret_coder);
int zstd_coder_new(unsigned level, struct coder **ret_coder);

enum { IGZIP_MAX_LEVEL = 3 };
