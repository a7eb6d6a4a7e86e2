/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_pump: the bytes of one conn to another, one way, in their order, and their end.
 *
 * It holds what the receiver has not taken, a block or a pipe at most, and reads no more while it
 * does: that is the back-pressure. One that waits for bytes holds nothing. The worker's thread.
 */
#pragma once

#include "core/base/chain.h"
#include "core/net/conn.h"

struct tcp_pump {
	struct conn *from, *to;    /* borrowed; both open */
	struct slab *slab;         /* borrowed */
	struct splice_pool *pipes; /* borrowed; NULL: all is copied, as where a side has TLS */
	struct block *block;       /* owned; NULL: none */
	struct splice_pipe *pipe;  /* owned; NULL: none */
	uint32_t n_left;           /* bytes at the block's end that have not gone */
	uint32_t n_full;           /* reads in a row that found as much as they could take */
	uint64_t n_bytes;          /* that `to` has taken */
	bool ended;                /* `from` has finished */
};

enum tcp_pump_outcome {
	TCP_PUMP_WAITS = 0,       /* for `from` to be readable */
	TCP_PUMP_HOLDS = 1,       /* for `to` to be writable: until then nothing is read */
	TCP_PUMP_STARVES = 2,     /* no block is left: try again in a while */
	TCP_PUMP_ENDED = 3,       /* `to` has all, and the end */
	TCP_PUMP_FROM_BROKEN = 4, /* `to` has all that came before */
	TCP_PUMP_TO_BROKEN = 5,   /* what was held is lost; what `to` says may still be read */
};
/* Moves what can be moved, but not so much that others wait long. */
int tcp_pump_run(struct tcp_pump *pump);
/* Bytes that have come already go first; the block is moved, and holds nothing else. */
void tcp_pump_begin_with(struct tcp_pump *pump, struct block *block);
/* `to` is of no use any more: what is held is lost, and no more is read. */
void tcp_pump_give_up(struct tcp_pump *pump);
void tcp_pump_fini(struct tcp_pump *pump); /* what is held is lost */
