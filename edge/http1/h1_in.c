/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_in: holds a block only while it has unread bytes. Body slices keep their own references.
 */
#include "edge/http1/h1_in.h"

#include "core/base/error.h"
#include "core/base/obj.h"

/* A read into less than MIN_READ_BYTES is not worth its system call. */
enum { LEAST_ROOM = 2048, MAX_PARKED = 4096 };

void h1_in_init(struct h1_in *in, struct slab *slab)
{
	*in = (struct h1_in){ .slab = slab };
}

static void block_drop(struct h1_in *in)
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

static void unpark(struct h1_in *in)
{
	free(in->parked);
	in->parked = NULL;
	in->n_parked = 0;
}

void h1_in_park(struct h1_in *in)
{
	struct span left = h1_in_left(in);

	if (!in->block || left.len > MAX_PARKED)
		return;
	in->parked = malloc(left.len);
	if (!in->parked)
		return; /* the bytes stay in the block */
	memcpy(in->parked, left.at, left.len);
	in->n_parked = (uint32_t)left.len;
	block_drop(in);
}

void h1_in_fini(struct h1_in *in)
{
	unpark(in);
	block_drop(in);
	h1_in_drop_body(in);
}

struct span h1_in_left(const struct h1_in *in)
{
	if (!in->block || in->parked)
		return span_of(in->parked, in->n_parked);
	return span_of(in->block->bytes + in->from, in->block->len - in->from);
}

/* The head ended within the last read, so what follows it fits the block. */
static void large_head_use(struct h1_in *in, size_t n)
{
	MUST(in->block && n <= in->n_parked && in->n_parked - n <= BLOCK_BYTES);
	in->block->len = in->n_parked - (uint32_t)n;
	memcpy(in->block->bytes, in->parked + n, in->block->len);
	unpark(in);
}

void h1_in_use(struct h1_in *in, size_t n)
{
	if (n == 0)
		return;
	if (in->parked) {
		large_head_use(in, n);
		n = 0;
	}
	MUST(in->block && n <= in->block->len - in->from);
	in->from += (uint32_t)n;
	if (in->from == in->block->len)
		block_drop(in);
}

bool h1_in_has_room(const struct h1_in *in)
{
	return !in->block || h1_in_left(in).len < BLOCK_BYTES;
}

/* Moves the unread bytes to the front of the block, or to a new one if slices refer to it. */
static int block_turn(struct h1_in *in)
{
	struct span left = h1_in_left(in);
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
static bool must_wait(const struct h1_in *in, bool head)
{
	return head ? slab_is_spent(in->slab) : slab_is_scarce(in->slab);
}

static int room_make(struct h1_in *in, bool head)
{
	if (!in->block) {
		in->block = must_wait(in, head) ? NULL : slab_take(in->slab);
		in->from = 0;
		if (!in->block)
			return err_new(-ENOMEM);
		if (in->parked)
			memcpy(in->block->bytes, in->parked, in->n_parked);
		in->block->len = in->n_parked;
		unpark(in);
		return 0;
	}
	if (BLOCK_BYTES - in->block->len >= LEAST_ROOM || in->from == 0)
		return 0;
	return block_turn(in);
}

/* No byte of the block has been consumed, so no slice refers to it. */
static int large_head_read(struct h1_in *in, struct conn *conn, bool *ret_more)
{
	size_t len = h1_in_left(in).len, room = BLOCK_BYTES - len % BLOCK_BYTES, n;
	uint8_t *at = room == BLOCK_BYTES ? realloc(in->parked, len + room) : in->parked;

	MUST(in->from == 0 && in->block->owner.n_refs == 1);
	if (!at)
		return err_new(-ENOMEM);
	if (len == BLOCK_BYTES)
		memcpy(at, in->block->bytes, len);
	in->parked = at;
	int r = conn_read(conn, at + len, room, &n);
	in->n_parked = (uint32_t)(len + n);
	*ret_more = n == room;
	return r;
}

int h1_in_read(struct h1_in *in, struct conn *conn, bool head, bool *ret_more)
{
	size_t n;

	*ret_more = false;
	if (!h1_in_has_room(in))
		return head ? large_head_read(in, conn, ret_more) : CONN_BLOCKED;
	int r = room_make(in, head);
	if (r < 0)
		return err_pass(r);
	struct block *block = in->block;
	size_t room = BLOCK_BYTES - block->len;
	r = conn_read(conn, block->bytes + block->len, room, &n);
	block->len += (uint32_t)n;
	*ret_more = n == room;
	if (h1_in_left(in).len == 0)
		block_drop(in);
	return r;
}

/* The section is not longer than H1_MAX_TRAILER_BYTES. A tolerated bare LF gets its CR. */
static int trailer_keep(struct h1_in *in, struct span piece)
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
	struct span left = h1_in_left(in), data;
	int r = H1_BODY_DATA;
	size_t eaten;

	while ((r == H1_BODY_DATA || r == H1_BODY_TRAILER) && !chain_full(&in->body)) {
		r = h1_body_next(&in->decoder, left, &eaten, &data);
		if (r == H1_BODY_TRAILER && trailer_keep(in, data) < 0)
			return err_new(-ENOMEM);
		if (r == H1_BODY_DATA)
			chain_push_block(&in->body, in->block,
					 (uint32_t)(data.at - in->block->bytes),
					 (uint32_t)data.len);
		h1_in_use(in, eaten);
		left = h1_in_left(in);
	}
	if (r == H1_BODY_MALFORMED)
		return r;
	return h1_body_ended(&in->decoder) ? H1_BODY_END : H1_BODY_MORE;
}
