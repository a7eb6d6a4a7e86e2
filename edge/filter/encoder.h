/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder: compresses a body, streamed or whole, with zstd, brotli or gzip (RFC 9110 8.4.1). It
 * hides which library does the work.
 *
 * An encoder belongs to one thread, and to one body at a time. encoder_begin() resets it for the
 * next body, without allocating in steady state.
 */
#pragma once

#include "core/base/span.h"

/* clang-format off */
#define CODINGS(X) /* X(ID, name, highest level) */ \
	X(ZSTD, "zstd", 6) \
	X(BR,   "br",   6)  /* from level 7, brotli and zstd need 10 MiB or more */ \
	X(GZIP, "gzip", 9)
/* clang-format on */
enum coding {
#define X(ID, name, max_level) CODING_##ID,
	CODINGS(X)
#undef X
		N_CODINGS
};
enum {
#define X(ID, name, max_level) CODING_##ID##_MAX_LEVEL = (max_level),
	CODINGS(X)
#undef X
};

struct span coding_name(enum coding coding); /* "gzip" */

struct encoder;

/* `level` ranges from 1 to the coding's maximum. Errors: -ENOMEM. */
int encoder_new(enum coding coding, unsigned level, struct encoder **ret_encoder);
void encoder_free(struct encoder *encoder); /* NULL is fine */

/* Starts a new body, even if the previous one was not finished. Errors: -ENOMEM. */
int encoder_begin(struct encoder *encoder);

enum encoder_op {
	ENCODER_WRITE, /* consumes input; the output may be buffered */
	ENCODER_FLUSH, /* no input; makes everything consumed so far decodable */
	ENCODER_END,   /* no input; ends the stream */
};

enum encoder_outcome {
	ENCODER_DONE = 0,
	ENCODER_FULL = 1, /* call again with more space; repeat a flush or an end until done */
};

struct encoder_io {
	struct span in; /* advanced past the consumed input */
	uint8_t *out;   /* advanced past the output */
	size_t space;   /* at least ENCODER_MIN_SPACE, to guarantee progress */
};
enum { ENCODER_MIN_SPACE = 64 };

/* Errors: -ENOMEM, -EIO. The body cannot be continued after an error. */
int encoder_run(struct encoder *encoder, struct encoder_io *io, enum encoder_op op);

/* ---- the pool ---- */

/* Reuses a worker's encoders and limits the memory of those in use. A response that gets no encoder
 * is sent uncompressed. Single-threaded. */

struct encoder_pool;

/* Errors: -ENOMEM. */
int encoder_pool_new(uint64_t max_bytes, struct encoder_pool **ret_pool);
void encoder_pool_free(struct encoder_pool *pool); /* NULL is fine; no encoder may be in use */
/* 0 disables compression. Encoders in use stay until they are released. */
void encoder_pool_set_max(struct encoder_pool *pool, uint64_t max_bytes);

/* Returns an encoder that is ready for a body, or NULL at the limit or without memory. */
struct encoder *encoder_pool_acquire(struct encoder_pool *pool, enum coding coding, unsigned level);
/* The body need not be finished. NULL is fine. */
void encoder_pool_release(struct encoder *encoder);
