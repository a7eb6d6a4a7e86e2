/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_duplex: relays bytes between a client and an origin until both directions have
 * ended. Either side may half-close first. Worker thread only.
 *
 * Data from a side that can no longer be written to is still forwarded. Data that a side sent
 * before it failed arrives before the other side sees the failure.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/http/close_reasons.h"
#include "edge/tcp/tcp_pump.h"

struct tcp_direction {
	struct tcp_pump pump;
	enum tcp_pump_outcome outcome; /* of its last run */
	mono_t moved_at;               /* when bytes were last forwarded */
	int64_t timeout_ms;            /* how long the receiver may accept nothing */
};

struct tcp_duplex {
	struct loop *loop; /* borrowed, like the other pointers */
	struct slab *slab;
	struct splice_pool *pipes;    /* NULL: none */
	struct metric_block *metrics; /* edge_metrics.h */
	struct conn *client, *origin; /* open; tcp_duplex_begin() takes over their events */
	struct tcp_direction up,
		down;           /* to the origin, to the client; the caller sets timeout_ms */
	int64_t idle_ms;        /* without a byte in either direction */
	int64_t half_closed_ms; /* the idle timeout after one side's FIN */
	/* The relay has ended. May be called from inside tcp_duplex_begin(). */
	void (*on_done)(void *arg, enum close_reason reason);
	void *arg;
	/* Private. */
	enum close_reason reason; /* why one direction failed while the other continues */
	mono_t answered_at;       /* when the client got its first byte; MONO_NEVER: none yet */
};

/* `first` holds bytes already read from the client, and is moved; NULL: none. */
void tcp_duplex_begin(struct tcp_duplex *duplex, struct block *first);
/* Discards buffered data; no callback follows. The caller keeps the connections. Safe before begin.
 */
void tcp_duplex_end(struct tcp_duplex *duplex);
/* Whether each direction has finished or lost its receiver, so that no reset is needed. */
static inline bool tcp_duplex_has_ended(const struct tcp_duplex *duplex)
{
	return duplex->up.pump.ended && duplex->down.pump.ended;
}
