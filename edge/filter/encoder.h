/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder: a body's compression, as it passes or all at once, in one of three content codings (RFC
 * 9110 8.4.1). Which library does it is nobody else's business.
 *
 * A coder belongs to one thread, and to one body at a time: coder_begin() makes it ready for the
 * next, without new memory in steady state.
 */
#pragma once

#include "core/base/span.h"

/* clang-format off */
#define CODINGS(X) /* X(ID, name, highest level) */ \
	X(ZSTD, "zstd", 6) \
	X(BR,   "br",   6)  /* from 7 on a state takes 10 MiB and more; likewise zstd */ \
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

struct coder;

/* `level`: from 1 to the coding's highest: how long to look for what is alike. Errors: -ENOMEM. */
int coder_new(enum coding coding, unsigned level, struct coder **ret_coder);
void coder_free(struct coder *coder); /* NULL is fine */

/* The next body, whatever became of the last. Errors: -ENOMEM. */
int coder_begin(struct coder *coder);

enum coder_want {
	CODER_TAKE,  /* the input; what comes of it may be held back */
	CODER_FLUSH, /* no input: all that was taken can be decoded from what has come out */
	CODER_END,   /* no input: and that was all */
};

enum coder_outcome {
	CODER_DONE = 0,
	CODER_FULL = 1, /* more comes out: again, with room; a flush or an end until it is done */
};

struct coder_io {
	struct span in; /* goes on behind what was taken */
	uint8_t *out;   /* likewise */
	size_t room;    /* CODER_MIN_ROOM at least, so that it gets on */
};
enum { CODER_MIN_ROOM = 64 };

/* Errors: -ENOMEM, -EIO: the body is lost. */
int coder_run(struct coder *coder, struct coder_io *io, enum coder_want want);
