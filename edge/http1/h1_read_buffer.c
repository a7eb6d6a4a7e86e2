/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_read_buffer: holds a block only while it has unread bytes. Body slices keep their own
 * references.
 */
#include "edge/http1/h1_read_buffer.h"

#include "core/base/error.h"
#include "core/base/obj.h"

/* A read into less than MIN_READ_BYTES is not worth its system call. */
enum { MIN_READ_BYTES = 2048, MAX_STASH_BYTES = 4096 };

void h1_in_init(struct h1_in *in, struct slab *slab)
{
	memset(in, 0, offsetof(struct h1_in, body));
	in->slab = slab;
	chain_init(&in->body);
}

static void h1_in_drop_block(struct h1_in *in)
{
	if (in->block)
		block_unref(in->block);
	in->block = NULL;
	in->from = 0;
}

void h1_in_drop_body(struct h1_in *in)
{
	chain_clear(&in->body);
	if (in->trailers)
		block_unref(in->trailers);
	in->trailers = NULL;
}

static void h1_in_free_stash(struct h1_in *in)
{
	free(in->stash);
	in->stash = NULL;
	in->n_stashed = 0;
}

void h1_in_stash(struct h1_in *in)
{
	struct span left = h1_in_unread(in);

	if (!in->block || left.len > MAX_STASH_BYTES)
		return;
	in->stash = malloc(left.len);
	if (!in->stash)
		return; /* the bytes stay in the block */
	memcpy(in->stash, left.at, left.len);
	in->n_stashed = (uint32_t)left.len;
	h1_in_drop_block(in);
}

void h1_in_fini(struct h1_in *in)
{
	h1_in_free_stash(in);
	h1_in_drop_block(in);
	h1_in_drop_body(in);
}

struct span h1_in_unread(const struct h1_in *in)
{
	if (!in->block || in->stash)
		return span_of(in->stash, in->n_stashed);
	return span_of(in->block->bytes + in->from, in->block->len - in->from);
}

/* The head ended within the last read, so what follows it fits the block. */
static void consume_large_head(struct h1_in *in, size_t n)
{
	MUST(in->block && n <= in->n_stashed && in->n_stashed - n <= BLOCK_BYTES);
	in->block->len = in->n_stashed - (uint32_t)n;
	memcpy(in->block->bytes, in->stash + n, in->block->len);
	h1_in_free_stash(in);
}

void h1_in_consume(struct h1_in *in, size_t n)
{
	if (n == 0)
		return;
	if (in->stash) {
		consume_large_head(in, n);
		n = 0;
	}
	MUST(in->block && n <= in->block->len - in->from);
	in->from += (uint32_t)n;
	if (in->from == in->block->len)
		h1_in_drop_block(in);
}

bool h1_in_has_space(const struct h1_in *in)
{
	return !in->block || h1_in_unread(in).len < BLOCK_BYTES;
}

/* Moves the unread bytes to the front of the block, or to a new one if slices refer to it. */
static int h1_in_compact(struct h1_in *in)
{
	struct span left = h1_in_unread(in);
	struct block *block = in->block;

	if (block->owner.n_refs > 1) {
		block = slab_take(in->slab);
		if (!block)
			return err_new(-ENOMEM);
	}
	memmove(block->bytes, left.at, left.len);
	if (block != in->block)
		block_unref(in->block);
	block->len = (uint32_t)left.len;
	in->block = block;
	in->from = 0;
	return 0;
}

/* Input yields scarce blocks to output. Heads are read for longer than bodies, because starting an
 * exchange may free more than it uses. */
static bool h1_in_must_wait(const struct h1_in *in, bool head)
{
	return head ? slab_is_spent(in->slab) : slab_is_scarce(in->slab);
}

static int h1_in_reserve(struct h1_in *in, bool head)
{
	if (!in->block) {
		in->block = h1_in_must_wait(in, head) ? NULL : slab_take(in->slab);
		in->from = 0;
		if (!in->block)
			return err_new(-ENOMEM);
		if (in->stash)
			memcpy(in->block->bytes, in->stash, in->n_stashed);
		in->block->len = in->n_stashed;
		h1_in_free_stash(in);
		return 0;
	}
	if (BLOCK_BYTES - in->block->len >= MIN_READ_BYTES || in->from == 0)
		return 0;
	return h1_in_compact(in);
}

/* No byte of the block has been consumed, so no slice refers to it. */
static int read_large_head(struct h1_in *in, struct conn *conn, bool *ret_more)
{
	size_t len = h1_in_unread(in).len, space = BLOCK_BYTES - len % BLOCK_BYTES, n;
	uint8_t *at = space == BLOCK_BYTES ? realloc(in->stash, len + space) : in->stash;

	MUST(in->from == 0 && in->block->owner.n_refs == 1);
	if (!at)
		return err_new(-ENOMEM);
	if (len == BLOCK_BYTES)
		memcpy(at, in->block->bytes, len);
	in->stash = at;
	int r = conn_read(conn, at + len, space, &n);
	in->n_stashed = (uint32_t)(len + n);
	*ret_more = n == space;
	return r;
}

int h1_in_read(struct h1_in *in, struct conn *conn, bool head, bool *ret_more)
{
	size_t n;

	*ret_more = false;
	if (!h1_in_has_space(in))
		return head ? read_large_head(in, conn, ret_more) : CONN_BLOCKED;
	int r = h1_in_reserve(in, head);
	if (r < 0)
		return err_pass(r);
	struct block *block = in->block;
	size_t space = BLOCK_BYTES - block->len;
	r = conn_read(conn, block->bytes + block->len, space, &n);
	block->len += (uint32_t)n;
	*ret_more = n == space;
	if (h1_in_unread(in).len == 0)
		h1_in_drop_block(in);
	return r;
}

/* The section is not longer than H1_MAX_TRAILER_BYTES. A tolerated bare LF gets its CR. */
static int append_trailer(struct h1_in *in, struct span piece)
{
	struct block *block = in->trailers ? in->trailers : slab_take(in->slab);

	if (!block)
		return err_new(-ENOMEM);
	in->trailers = block;
	for (size_t i = 0; i < piece.len; i++) {
		MUST(block->len + 2 <= BLOCK_BYTES);
		if (piece.at[i] == '\n' && block->len && block->bytes[block->len - 1] != '\r')
			block->bytes[block->len++] = '\r';
		block->bytes[block->len++] = piece.at[i];
	}
	return 0;
}

int h1_in_decode(struct h1_in *in)
{
	struct span left = h1_in_unread(in), data;
	int r = H1_BODY_DATA;
	size_t consumed;

	while ((r == H1_BODY_DATA || r == H1_BODY_TRAILER) && !chain_full(&in->body)) {
		r = h1_body_next(&in->decoder, left, &consumed, &data);
		if (r == H1_BODY_TRAILER && append_trailer(in, data) < 0)
			return err_new(-ENOMEM);
		if (r == H1_BODY_DATA)
			chain_push_block(&in->body, in->block,
					 (uint32_t)(data.at - in->block->bytes),
					 (uint32_t)data.len);
		h1_in_consume(in, consumed);
		left = h1_in_unread(in);
	}
	if (r == H1_BODY_MALFORMED)
		return r;
	return h1_body_ended(&in->decoder) ? H1_BODY_END : H1_BODY_MORE;
}
