/* SPDX-License-Identifier: Apache-2.0
 *
 * encoded: the level costs about 10 ms per megabyte, which is paid only once per body.
 */
#include "edge/cache/encoded.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum { LEVEL = 6, WORTH_PERCENT = 90 };

static void release(struct slice_owner *owner)
{
	struct cache_coded *coded = CONTAINER_OF(owner, struct cache_coded, owner);

	cache_coded_unref(coded->next); /* recursion is bounded by the number of codings */
	free(coded);
}

static void coder_drop(struct coder **coder)
{
	coder_free(*coder);
}

/* Encodes the whole body. Returns ENCODER_FULL if the output does not fit. */
static int code(struct coder *coder, struct coder_io *io)
{
	enum coder_want want = CODER_TAKE;

	while (io->room >= CODER_MIN_ROOM) {
		int r = coder_run(coder, io, want);
		if (r < 0)
			return err_pass(r);
		if (r == CODER_DONE && want == CODER_END)
			return CODER_DONE;
		if (io->in.len == 0)
			want = CODER_END;
	}
	return CODER_FULL;
}

int cache_coded_new(enum coding coding, struct span body, struct cache_coded **ret_coded)
{
	size_t max_bytes = body.len / 100 * WORTH_PERCENT;
	CLEANUP(free_drop) struct cache_coded *coded = malloc(sizeof(*coded) + max_bytes);
	CLEANUP(coder_drop) struct coder *coder = NULL;

	int r = coded ? coder_new(coding, LEVEL, &coder) : err_new(-ENOMEM);
	if (r == 0)
		r = coder_begin(coder);
	struct coder_io io = { body, coded ? coded->bytes : NULL, max_bytes };
	if (r == 0)
		r = code(coder, &io);
	if (r < 0)
		return err_pass(r);
	size_t len = r == CODER_DONE ? max_bytes - io.room : 0;
	struct cache_coded *fitting = realloc(coded, sizeof(*coded) + len);
	coded = fitting ? fitting : coded;
	coded->owner = (struct slice_owner){ .n_refs = 1, .shared = true, .release = release };
	coded->next = NULL;
	coded->length = len;
	coded->coding = coding;
	*ret_coded = TAKE(coded);
	return 0;
}
