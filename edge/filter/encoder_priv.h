/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_priv: the interface of the compression backends. Each embeds struct encoder.
 */
#pragma once

#include "edge/filter/encoder.h"

#include <bsd/sys/queue.h>

struct encoder_ops {
	int (*begin)(struct encoder *encoder);
	/* Like encoder_run(), but never called for an empty flush. */
	int (*run)(struct encoder *encoder, struct encoder_io *io, enum encoder_op op);
	void (*free)(struct encoder *encoder);
};

struct encoder {
	const struct encoder_ops *ops;
	enum coding coding;
	unsigned level;
	size_t bytes;              /* approximate memory use */
	bool unflushed;            /* input was consumed since the last flush */
	TAILQ_ENTRY(encoder) idle; /* for the pool */
	struct encoder_pool *pool; /* for the pool */
};

/* These set `ops` and `bytes`; encoder_new() sets the rest. Errors: -ENOMEM. */
int igzip_encoder_new(unsigned level, struct encoder **ret_encoder); /* gzip 1 to 3 */
int zlib_encoder_new(unsigned level, struct encoder **ret_encoder);  /* gzip */
int brotli_encoder_new(unsigned level, struct encoder **ret_encoder);
int zstd_encoder_new(unsigned level, struct encoder **ret_encoder);

enum { IGZIP_MAX_LEVEL = 3 };
