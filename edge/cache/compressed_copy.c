/* SPDX-License-Identifier: Apache-2.0
 *
 * compressed_copy: the level costs about 10 ms per megabyte, which is paid only once per body.
 */
#include "edge/cache/compressed_copy.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum { LEVEL = 6, WORTH_PERCENT = 90 };

static void encoded_release(struct slice_owner *owner)
{
	struct cache_encoded *encoded = CONTAINER_OF(owner, struct cache_encoded, owner);

	cache_encoded_unref(encoded->next); /* recursion is bounded by the number of codings */
	free(encoded);
}

static void body_encoder_drop(struct encoder **encoder)
{
	encoder_free(*encoder);
}

/* Encodes the whole body. Returns ENCODER_FULL if the output does not fit. */
static int encode_cached_body(struct encoder *encoder, struct encoder_io *io)
{
	enum encoder_op want = ENCODER_WRITE;

	while (io->space >= ENCODER_MIN_SPACE) {
		int r = encoder_run(encoder, io, want);
		if (r < 0)
			return err_pass(r);
		if (r == ENCODER_DONE && want == ENCODER_END)
			return ENCODER_DONE;
		if (io->in.len == 0)
			want = ENCODER_END;
	}
	return ENCODER_FULL;
}

int cache_encoded_new(enum coding coding, struct span body, struct cache_encoded **ret_encoded)
{
	size_t max_bytes = body.len / 100 * WORTH_PERCENT;
	CLEANUP(free_drop) struct cache_encoded *encoded = malloc(sizeof(*encoded) + max_bytes);
	CLEANUP(body_encoder_drop) struct encoder *encoder = NULL;

	int r = encoded ? encoder_new(coding, LEVEL, &encoder) : err_new(-ENOMEM);
	if (r == 0)
		r = encoder_begin(encoder);
	struct encoder_io io = { body, encoded ? encoded->bytes : NULL, max_bytes };
	if (r == 0)
		r = encode_cached_body(encoder, &io);
	if (r < 0)
		return err_pass(r);
	size_t len = r == ENCODER_DONE ? max_bytes - io.space : 0;
	struct cache_encoded *shrunk = realloc(encoded, sizeof(*encoded) + len);
	encoded = shrunk ? shrunk : encoded;
	encoded->owner =
		(struct slice_owner){ .n_refs = 1, .shared = true, .release = encoded_release };
	encoded->next = NULL;
	encoded->length = len;
	encoded->coding = coding;
	*ret_encoded = TAKE(encoded);
	return 0;
}
