/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_priv: what a library's side of a coder is. Each embeds struct coder.
 */
#pragma once

#include "edge/filter/encoder.h"

#include <bsd/sys/queue.h>

struct coder_ops {
	int (*begin)(struct coder *coder);
	/* As coder_run(), but never to flush nothing. */
	int (*run)(struct coder *coder, struct coder_io *io, enum coder_want want);
	void (*free)(struct coder *coder);
};

struct coder {
	const struct coder_ops *ops;
	enum coding coding;
	unsigned level;
	size_t bytes;            /* of memory that it takes, roughly */
	bool held;               /* something was taken since the last flush */
	TAILQ_ENTRY(coder) idle; /* encoder_pool.c */
	struct coder_pool *pool; /* likewise */
};

/* `ops` and `bytes` are set; the rest is coder_new()'s. Errors: -ENOMEM. */
int igzip_coder_new(unsigned level, struct coder **ret_coder); /* gzip, from 1 to 3 */
int zlib_coder_new(unsigned level, struct coder **ret_coder);  /* gzip */
int brotli_coder_new(unsigned level, struct coder **ret_coder);
int zstd_coder_new(unsigned level, struct coder **ret_coder);

enum { IGZIP_MAX_LEVEL = 3 };
