/* SPDX-License-Identifier: Apache-2.0
 *
 * body_buffer: a list of blocks, filled at its end and emptied at its front.
 */
#include "edge/http/body_buffer.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct body_buffer_piece {
	STAILQ_ENTRY(body_buffer_piece) link;
	struct block *block; /* a reference */
};

void body_buffer_init(struct body_buffer *buffer, struct slab *slab, uint64_t max_bytes)
{
	*buffer = (struct body_buffer){ .slab = slab, .max_bytes = max_bytes };
	STAILQ_INIT(&buffer->pieces);
}

static void piece_drop(struct body_buffer *buffer)
{
	struct body_buffer_piece *piece = STAILQ_FIRST(&buffer->pieces);

	STAILQ_REMOVE_HEAD(&buffer->pieces, link);
	block_unref(piece->block);
	free(piece);
}

void body_buffer_fini(struct body_buffer *buffer)
{
	while (!STAILQ_EMPTY(&buffer->pieces))
		piece_drop(buffer);
	chain_clear(&buffer->front);
}

/* Returns a last block that has free space, or NULL if none can be allocated. */
static struct block *room_make(struct body_buffer *buffer)
{
	struct body_buffer_piece *last = STAILQ_LAST(&buffer->pieces, body_buffer_piece, link);

	if (last && last->block->len < BLOCK_BYTES)
		return last->block;
	struct body_buffer_piece *piece = calloc(1, sizeof(*piece));
	if (!piece)
		return NULL;
	piece->block = slab_take(buffer->slab);
	if (!piece->block) {
		free(piece);
		return NULL;
	}
	STAILQ_INSERT_TAIL(&buffer->pieces, piece, link);
	return piece->block;
}

/* Appends as much of `bytes` as fits in one block. Returns false if no block is available. */
static bool put(struct body_buffer *buffer, struct span bytes, size_t *ret_n)
{
	struct block *block = room_make(buffer);

	if (!block)
		return false;
	*ret_n = MIN(bytes.len, BLOCK_BYTES - block->len);
	memcpy(block->bytes + block->len, bytes.at, *ret_n);
	block->len += (uint32_t)*ret_n;
	buffer->n_bytes += *ret_n;
	return true;
}

int body_buffer_take(struct body_buffer *buffer, struct chain *body)
{
	size_t n = 0;

	if (body->bytes > buffer->max_bytes - buffer->n_bytes)
		return BODY_BUFFER_FULL;
	for (; !chain_empty(body); chain_drop(body, n)) {
		if (!put(buffer, chain_front(body), &n))
			return err_new(-ENOMEM);
	}
	return BODY_BUFFER_OK;
}

int body_buffer_copy(struct body_buffer *buffer, const struct body_buffer *from)
{
	const struct body_buffer_piece *piece;
	size_t n = 0;

	MUST(!from->now && chain_empty(&from->front));
	if (from->n_bytes > buffer->max_bytes - buffer->n_bytes)
		return BODY_BUFFER_FULL;
	STAILQ_FOREACH (piece, &from->pieces, link) {
		struct span rest = span_of(piece->block->bytes, piece->block->len);
		for (; rest.len; rest = span_from(rest, n)) {
			if (!put(buffer, rest, &n))
				return err_new(-ENOMEM);
		}
	}
	return BODY_BUFFER_OK;
}

void body_buffer_read(const struct body_buffer *buffer, uint8_t *ret_bytes)
{
	const struct body_buffer_piece *piece;

	MUST(!buffer->now && chain_empty(&buffer->front));
	STAILQ_FOREACH (piece, &buffer->pieces, link) {
		memcpy(ret_bytes, piece->block->bytes, piece->block->len);
		ret_bytes += piece->block->len;
	}
}

/* Returns the next piece with unread bytes, or NULL. */
static struct body_buffer_piece *piece_next(const struct body_buffer *buffer)
{
	struct body_buffer_piece *piece = buffer->now;

	if (!piece)
		return STAILQ_FIRST(&buffer->pieces);
	if (buffer->n_given < piece->block->len)
		return piece;
	return STAILQ_NEXT(piece, link);
}

static void piece_give(struct body_buffer *buffer, struct body_buffer_piece *piece)
{
	uint32_t from = piece == buffer->now ? buffer->n_given : 0;

	chain_push_block(&buffer->front, piece->block, from, piece->block->len - from);
	if (buffer->keeps) {
		buffer->now = piece;
		buffer->n_given = piece->block->len;
	} else {
		buffer->now = NULL;
		piece_drop(buffer);
	}
}

struct chain *body_buffer_give(struct body_buffer *buffer, bool *ret_last)
{
	struct body_buffer_piece *piece;

	while (!chain_full(&buffer->front) && (piece = piece_next(buffer)))
		piece_give(buffer, piece);
	*ret_last = piece_next(buffer) == NULL;
	return &buffer->front;
}

bool body_buffer_is_dry(const struct body_buffer *buffer)
{
	return chain_empty(&buffer->front) && !piece_next(buffer);
}

void body_buffer_rewind(struct body_buffer *buffer)
{
	MUST(buffer->keeps);
	chain_clear(&buffer->front);
	buffer->now = NULL;
}

void body_buffer_let_go(struct body_buffer *buffer)
{
	const struct body_buffer_piece *next = piece_next(buffer);

	buffer->keeps = false;
	while (STAILQ_FIRST(&buffer->pieces) != next)
		piece_drop(buffer);
	if (buffer->now != next)
		buffer->now = NULL;
}
