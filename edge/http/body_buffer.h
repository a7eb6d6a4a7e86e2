/* SPDX-License-Identifier: Apache-2.0
 *
 * body_buffer: a request's body, held in blocks of the slab: until it is whole, or for as long as
 * it may have to be sent again. Bytes are copied: a client that sends them one by one holds no more
 * blocks than they fill. The worker's thread.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/base/chain.h"

struct body_buffer_piece;
STAILQ_HEAD(body_buffer_list, body_buffer_piece);

struct body_buffer {
	struct slab *slab; /* borrowed */
	uint64_t max_bytes, n_bytes;
	struct body_buffer_list pieces;
	bool keeps;                    /* what was given out stays, for body_buffer_rewind() */
	struct body_buffer_piece *now; /* of which some was given out, and stays; NULL: the first */
	uint32_t n_given;              /* of its bytes */
	struct chain front;            /* what is being given out */
};

void body_buffer_init(struct body_buffer *buffer, struct slab *slab, uint64_t max_bytes);
void body_buffer_fini(struct body_buffer *buffer);

enum body_buffer_outcome { BODY_BUFFER_OK = 0, BODY_BUFFER_FULL = 1 };
/* Copies all of `body` and empties it; not when FULL. Errors: -ENOMEM. */
int body_buffer_take(struct body_buffer *buffer, struct chain *body);
/* Copies all n_bytes, which stay, before any was given out. */
void body_buffer_read(const struct body_buffer *buffer, uint8_t *ret_bytes);
/* The same into another buffer, behind what it has. As body_buffer_take(). */
int body_buffer_copy(struct body_buffer *buffer, const struct body_buffer *from);
/* The next bytes, to be moved out of it; call again when it is empty. *ret_last: there are none
 * behind these. */
struct chain *body_buffer_give(struct body_buffer *buffer, bool *ret_last);
/* Is there nothing to give out now? */
bool body_buffer_is_dry(const struct body_buffer *buffer);

/* With `keeps`: all of it is given out once more. */
void body_buffer_rewind(struct body_buffer *buffer);
/* It keeps no more; what was given out goes. */
void body_buffer_let_go(struct body_buffer *buffer);
