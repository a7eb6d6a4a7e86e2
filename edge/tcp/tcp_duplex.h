/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_duplex: both ways between a client and an origin, as bytes, until both have ended. Either
 * side may finish first. The worker's thread.
 *
 * Whoever cannot be written to any more may have said something before: that still goes. And what
 * was said before a side broke off arrives before the other learns of the break.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/http/reasons.h"
#include "edge/tcp/tcp_pump.h"

struct tcp_way {
	struct tcp_pump pump;
	enum tcp_pump_outcome outcome; /* of its last run */
	mono_t moved_at;               /* when bytes went last */
	int64_t patience_ms;           /* its receiver may take nothing for so long */
};

struct tcp_ways {
	struct loop *loop; /* borrowed, as all of these */
	struct slab *slab;
	struct splice_pool *pipes;    /* NULL: none */
	struct metric_block *metrics; /* edge_metrics.h */
	struct conn *client,
		*origin;         /* both open; from tcp_ways_begin() on their events are ours */
	struct tcp_way up, down; /* to the origin, to the client: set how patient they are */
	int64_t idle_ms;         /* without a byte either way */
	int64_t half_closed_ms;  /* the same, once one side has finished */
	/* Nothing moves any more. May come from inside tcp_ways_begin(). */
	void (*on_over)(void *arg, enum close_reason reason);
	void *arg;
	/* What follows is tcp_duplex.c's. */
	enum close_reason reason; /* of what went wrong on one way while the other goes on */
	mono_t answered_at;       /* when the client got its first byte; MONO_NEVER: none yet */
};

/* `first` has come from the client already; it is moved; NULL: nothing has. */
void tcp_ways_begin(struct tcp_ways *ways, struct block *first);
/* No callback after it; what is held is lost. The conns stay the caller's. One that never began is
 * fine. */
void tcp_ways_end(struct tcp_ways *ways);
/* Each side has said all that it had to say, or cannot hear any more: nobody need be reset. */
static inline bool tcp_ways_have_ended(const struct tcp_ways *ways)
{
	return ways->up.pump.ended && ways->down.pump.ended;
}
