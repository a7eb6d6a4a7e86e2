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

static void free_first_piece(struct body_buffer *buffer)
{
	struct body_buffer_piece *piece = STAILQ_FIRST(&buffer->pieces);

	STAILQ_REMOVE_HEAD(&buffer->pieces, link);
	block_unref(piece->block);
	free(piece);
}

void body_buffer_fini(struct body_buffer *buffer)
{
	while (!STAILQ_EMPTY(&buffer->pieces))
		free_first_piece(buffer);
	chain_clear(&buffer->front);
}

/* Returns a last block that has free space, or NULL if none can be allocated. */
static struct block *writable_block(struct body_buffer *buffer)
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
static bool append_to_block(struct body_buffer *buffer, struct span bytes, size_t *ret_n)
{
	struct block *block = writable_block(buffer);

	if (!block)
		return false;
	*ret_n = MIN(bytes.len, BLOCK_BYTES - block->len);
	memcpy(block->bytes + block->len, bytes.at, *ret_n);
	block->len += (uint32_t)*ret_n;
	buffer->n_bytes += *ret_n;
	return true;
}

int body_buffer_append(struct body_buffer *buffer, struct chain *body)
{
	size_t n = 0;

	if (body->bytes > buffer->max_bytes - buffer->n_bytes)
		return BODY_BUFFER_FULL;
	for (; !chain_empty(body); chain_drop(body, n)) {
		if (!append_to_block(buffer, chain_front(body), &n))
			return err_new(-ENOMEM);
	}
	return BODY_BUFFER_OK;
}

int body_buffer_copy(struct body_buffer *buffer, const struct body_buffer *from)
{
	const struct body_buffer_piece *piece;
	size_t n = 0;

	MUST(!from->current && chain_empty(&from->front));
	if (from->n_bytes > buffer->max_bytes - buffer->n_bytes)
		return BODY_BUFFER_FULL;
	STAILQ_FOREACH (piece, &from->pieces, link) {
		struct span rest = span_of(piece->block->bytes, piece->block->len);
		for (; rest.len; rest = span_from(rest, n)) {
			if (!append_to_block(buffer, rest, &n))
				return err_new(-ENOMEM);
		}
	}
	return BODY_BUFFER_OK;
}

void body_buffer_read(const struct body_buffer *buffer, uint8_t *ret_bytes)
{
	const struct body_buffer_piece *piece;

	MUST(!buffer->current && chain_empty(&buffer->front));
	STAILQ_FOREACH (piece, &buffer->pieces, link) {
		memcpy(ret_bytes, piece->block->bytes, piece->block->len);
		ret_bytes += piece->block->len;
	}
}

struct span body_buffer_peek(const struct body_buffer *buffer, struct body_cursor *cursor)
{
	if (!cursor->piece)
		cursor->piece = STAILQ_FIRST(&buffer->pieces);
	else if (cursor->at == BLOCK_BYTES && STAILQ_NEXT(cursor->piece, link))
		*cursor = (struct body_cursor){ STAILQ_NEXT(cursor->piece, link), 0 };
	if (!cursor->piece)
		return SPAN_NONE;
	const struct block *block = cursor->piece->block;
	struct span bytes = span_from(span_of(block->bytes, block->len), cursor->at);
	cursor->at = block->len;
	return bytes;
}

/* Returns the next piece with unread bytes, or NULL. */
static struct body_buffer_piece *next_unread_piece(const struct body_buffer *buffer)
{
	struct body_buffer_piece *piece = buffer->current;

	if (!piece)
		return STAILQ_FIRST(&buffer->pieces);
	if (buffer->n_read < piece->block->len)
		return piece;
	return STAILQ_NEXT(piece, link);
}

static void output_piece(struct body_buffer *buffer, struct body_buffer_piece *piece)
{
	uint32_t from = piece == buffer->current ? buffer->n_read : 0;

	chain_push_block(&buffer->front, piece->block, from, piece->block->len - from);
	if (buffer->retain) {
		buffer->current = piece;
		buffer->n_read = piece->block->len;
	} else {
		buffer->current = NULL;
		free_first_piece(buffer);
	}
}

struct chain *body_buffer_next(struct body_buffer *buffer, bool *ret_last)
{
	struct body_buffer_piece *piece;

	while (!chain_full(&buffer->front) && (piece = next_unread_piece(buffer)))
		output_piece(buffer, piece);
	*ret_last = next_unread_piece(buffer) == NULL;
	return &buffer->front;
}

bool body_buffer_is_drained(const struct body_buffer *buffer)
{
	return chain_empty(&buffer->front) && !next_unread_piece(buffer);
}

void body_buffer_rewind(struct body_buffer *buffer)
{
	MUST(buffer->retain);
	chain_clear(&buffer->front);
	buffer->current = NULL;
}

void body_buffer_release(struct body_buffer *buffer)
{
	const struct body_buffer_piece *next = next_unread_piece(buffer);

	buffer->retain = false;
	while (STAILQ_FIRST(&buffer->pieces) != next)
		free_first_piece(buffer);
	if (buffer->current != next)
		buffer->current = NULL;
}
