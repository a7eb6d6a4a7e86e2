/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_pump: alternates writes and reads. Splicing is cheaper than copying only for bulk
 * transfers (docs/internals/proxy.md). The size is unknown, so a run of full reads switches to a
 * pipe.
 */
#include "edge/tcp/tcp_pump.h"

#include "core/base/obj.h"

enum {
	MAX_RUN_BYTES = 256 * 1024, /* per call, for fairness */
	FULL_READS_FOR_PIPE = 16,   /* 256 KiB without a pause */
};

void tcp_pump_begin_with(struct tcp_pump *pump, struct block *block)
{
	MUST(!pump->block && !pump->pipe);
	pump->block = block;
	pump->n_left = block->len;
}

void tcp_pump_fini(struct tcp_pump *pump)
{
	if (pump->block)
		block_unref(TAKE(pump->block));
	pump->n_left = 0;
	splice_release(TAKE(pump->pipe));
}

void tcp_pump_abort(struct tcp_pump *pump)
{
	tcp_pump_fini(pump);
	pump->ended = true;
}

static int pump_write_block(struct tcp_pump *pump, size_t *ret_n)
{
	struct block *block = pump->block;
	const struct iovec left = { .iov_base = block->bytes + block->len - pump->n_left,
				    .iov_len = pump->n_left };
	int r = conn_writev(pump->to, &left, 1, ret_n);

	pump->n_left -= (uint32_t)*ret_n;
	return r;
}

/* CONN_OK: the buffer is empty. */
static int pump_flush(struct tcp_pump *pump)
{
	while (pump->n_left || (pump->pipe && pump->pipe->bytes)) {
		size_t n;
		int r = pump->pipe ? conn_splice_out(pump->to, pump->pipe, &n)
				   : pump_write_block(pump, &n);
		if (r != CONN_OK)
			return r;
		pump->n_bytes += n;
	}
	return CONN_OK;
}

/* Scarce blocks are reserved for HTTP heads and for output. */
static bool pump_get_block(struct tcp_pump *pump)
{
	if (!pump->block && !slab_is_scarce(pump->slab))
		pump->block = slab_take(pump->slab);
	return pump->block != NULL;
}

static int pump_read_block(struct tcp_pump *pump, bool *ret_full)
{
	size_t n;
	int r = conn_read(pump->from, pump->block->bytes, BLOCK_BYTES, &n);

	pump->block->len = pump->n_left = (uint32_t)n;
	*ret_full = n == BLOCK_BYTES;
	return r;
}

static int pump_read_pipe(struct tcp_pump *pump, bool *ret_full)
{
	size_t n;
	int r = conn_splice_in(pump->from, pump->pipe, pump->pipe->max_bytes, &n);

	*ret_full = n >= BLOCK_BYTES;
	return r;
}

/* Selects a pipe or a block for the next read. Returns false if neither is available. */
static bool pump_get_buffer(struct tcp_pump *pump)
{
	if (!pump->pipes || pump->n_full < FULL_READS_FOR_PIPE) {
		splice_release(TAKE(pump->pipe));
		return pump_get_block(pump);
	}
	if (!pump->pipe)
		pump->pipe = splice_acquire(pump->pipes);
	if (!pump->pipe)
		return pump_get_block(pump);
	if (pump->block)
		block_unref(TAKE(pump->block));
	return true;
}

static int pump_read(struct tcp_pump *pump, bool *ret_full)
{
	int r = pump->pipe ? pump_read_pipe(pump, ret_full) : pump_read_block(pump, ret_full);

	pump->n_full = *ret_full ? pump->n_full + 1 : 0;
	return r;
}

/* The buffer is empty, and a read returned no data. */
static int pump_on_no_data(struct tcp_pump *pump, int r)
{
	tcp_pump_fini(pump);
	if (r == CONN_EOF) {
		pump->ended = true;
		conn_finish(pump->to);
		return TCP_PUMP_ENDED;
	}
	return r == CONN_BLOCKED ? TCP_PUMP_WANT_READ : TCP_PUMP_FROM_BROKEN;
}

int tcp_pump_run(struct tcp_pump *pump)
{
	uint64_t before = pump->n_bytes;
	bool more = true;

	if (pump->ended)
		return TCP_PUMP_ENDED;
	for (;;) {
		int r = pump_flush(pump);
		if (r != CONN_OK)
			return r == CONN_BLOCKED ? TCP_PUMP_WANT_WRITE : TCP_PUMP_TO_BROKEN;
		if (!more || pump->n_bytes - before >= MAX_RUN_BYTES) {
			tcp_pump_fini(pump);
			return TCP_PUMP_WANT_READ;
		}
		if (!pump_get_buffer(pump))
			return TCP_PUMP_NO_BLOCK;
		r = pump_read(pump, &more);
		if (r != CONN_OK)
			return pump_on_no_data(pump, r);
	}
}
