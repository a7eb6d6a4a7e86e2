/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_duplex: two pumps, and one deadline for both, which is set on the client's
 * connection.
 */
#include "edge/tcp/tcp_duplex.h"

#include "core/base/obj.h"
#include "edge/http/edge_metrics.h"

enum { POLL_MS = 20 }; /* for conditions that raise no event */

static mono_t duplex_idle_at(const struct tcp_duplex *duplex)
{
	bool half = duplex->up.pump.ended || duplex->down.pump.ended;

	return mono_add_ms(mono_max(duplex->up.moved_at, duplex->down.moved_at),
			   half ? duplex->half_closed_ms : duplex->idle_ms);
}

static mono_t direction_expires_at(const struct tcp_direction *dir)
{
	return mono_add_ms(dir->moved_at, dir->timeout_ms);
}

static mono_t duplex_check_at(const struct tcp_duplex *duplex, const struct tcp_direction *dir)
{
	switch (dir->outcome) {
	case TCP_PUMP_WANT_WRITE:
		return direction_expires_at(dir);
	case TCP_PUMP_NO_BLOCK:
	case TCP_PUMP_FROM_BROKEN:
		return mono_add_ms(loop_now(duplex->loop), POLL_MS);
	case TCP_PUMP_WANT_READ:
	case TCP_PUMP_ENDED:
	case TCP_PUMP_TO_BROKEN:
		return MONO_NEVER;
	}
	UNREACHABLE();
}

static void duplex_wait(struct tcp_duplex *duplex)
{
	const struct tcp_direction *up = &duplex->up, *down = &duplex->down;

	conn_want(duplex->client, up->outcome == TCP_PUMP_WANT_READ,
		  down->outcome == TCP_PUMP_WANT_WRITE);
	conn_want(duplex->origin, down->outcome == TCP_PUMP_WANT_READ,
		  up->outcome == TCP_PUMP_WANT_WRITE);
	conn_set_deadline(duplex->client, mono_min(duplex_idle_at(duplex),
						   mono_min(duplex_check_at(duplex, up),
							    duplex_check_at(duplex, down))));
}

/* After one side fails, a reset would discard data that the other has not acknowledged yet. */
static bool has_unacked_data(const struct tcp_duplex *duplex, const struct tcp_direction *dir)
{
	return dir->outcome == TCP_PUMP_FROM_BROKEN &&
	       mono_before(loop_now(duplex->loop), direction_expires_at(dir)) &&
	       conn_unacked_bytes(dir->pump.to) > 0;
}

static void duplex_continue(struct tcp_duplex *duplex)
{
	const struct tcp_direction *up = &duplex->up, *down = &duplex->down;
	bool broken = up->outcome == TCP_PUMP_FROM_BROKEN || down->outcome == TCP_PUMP_FROM_BROKEN;

	if (tcp_duplex_has_ended(duplex) ||
	    (broken && !has_unacked_data(duplex, up) && !has_unacked_data(duplex, down)))
		duplex->on_done(duplex->arg, duplex->reason);
	else
		duplex_wait(duplex);
}

static void direction_abort(struct tcp_direction *dir)
{
	tcp_pump_abort(&dir->pump);
	dir->outcome = TCP_PUMP_ENDED;
}

static void duplex_pump(struct tcp_duplex *duplex, struct tcp_direction *dir)
{
	enum edge_metric metric =
		dir == &duplex->up ? EDGE_METRIC_TCP_RECEIVED_BYTES : EDGE_METRIC_TCP_SENT_BYTES;
	uint64_t before = dir->pump.n_bytes;

	dir->outcome = (enum tcp_pump_outcome)tcp_pump_run(&dir->pump);
	if (dir->pump.n_bytes == before)
		return;
	if (before == 0 && dir == &duplex->down)
		duplex->answered_at = loop_now(duplex->loop);
	metric_add(duplex->metrics, metric, dir->pump.n_bytes - before);
	dir->moved_at = loop_now(duplex->loop);
}

static void direction_run(struct tcp_duplex *duplex, struct tcp_direction *dir,
			  struct tcp_direction *back)
{
	bool is_up = dir == &duplex->up;

	duplex_pump(duplex, dir);
	switch (dir->outcome) {
	case TCP_PUMP_FROM_BROKEN:
		duplex->reason = is_up ? REASON_CLIENT_GONE : REASON_ORIGIN_CLOSED;
		direction_abort(back);
		return;
	case TCP_PUMP_TO_BROKEN:
		/* An origin that has finished sending need not receive the client's last bytes. */
		if (!is_up || !back->pump.ended)
			duplex->reason = is_up ? REASON_ORIGIN_CLOSED : REASON_CLIENT_GONE;
		direction_abort(dir);
		return;
	case TCP_PUMP_WANT_READ:
	case TCP_PUMP_WANT_WRITE:
	case TCP_PUMP_NO_BLOCK:
	case TCP_PUMP_ENDED:
		return;
	}
	UNREACHABLE();
}

static void duplex_run(struct tcp_duplex *duplex, struct tcp_direction *dir)
{
	struct tcp_direction *back = dir == &duplex->up ? &duplex->down : &duplex->up;

	direction_run(duplex, dir, back);
	if (duplex->reason != REASON_DONE && !back->pump.ended)
		direction_run(duplex, back, dir);
	duplex_continue(duplex);
}

static void duplex_on_readable(struct conn *conn, void *arg)
{
	struct tcp_duplex *duplex = arg;

	duplex_run(duplex, conn == duplex->client ? &duplex->up : &duplex->down);
}

static void duplex_on_writable(struct conn *conn, void *arg)
{
	struct tcp_duplex *duplex = arg;

	duplex_run(duplex, conn == duplex->client ? &duplex->down : &duplex->up);
}

static bool direction_expired(const struct tcp_duplex *duplex, const struct tcp_direction *dir)
{
	return dir->outcome == TCP_PUMP_WANT_WRITE &&
	       !mono_before(loop_now(duplex->loop), direction_expires_at(dir));
}

static void duplex_on_deadline(struct conn *conn, void *arg)
{
	struct tcp_duplex *duplex = arg;

	MUST(conn == duplex->client);
	if (!mono_before(loop_now(duplex->loop), duplex_idle_at(duplex)))
		duplex->on_done(duplex->arg, REASON_TUNNEL_IDLE);
	else if (direction_expired(duplex, &duplex->down))
		duplex->on_done(duplex->arg, REASON_CLIENT_WRITE_TIMEOUT);
	else if (direction_expired(duplex, &duplex->up))
		duplex->on_done(duplex->arg, REASON_ORIGIN_SEND_TIMEOUT);
	else if (duplex->up.outcome == TCP_PUMP_NO_BLOCK)
		duplex_run(duplex, &duplex->up);
	else if (duplex->down.outcome == TCP_PUMP_NO_BLOCK)
		duplex_run(duplex, &duplex->down);
	else
		duplex_continue(duplex);
}

static void duplex_on_unexpected(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
	UNREACHABLE(); /* both are open */
}

static const struct conn_events events = {
	.on_open = duplex_on_unexpected,
	.on_readable = duplex_on_readable,
	.on_writable = duplex_on_writable,
	.on_deadline = duplex_on_deadline,
	.on_failed = duplex_on_unexpected,
};

static void direction_init(const struct tcp_duplex *duplex, struct tcp_direction *dir,
			   struct conn *from, struct conn *to)
{
	bool plain = !conn_has_tls(from) && !conn_has_tls(to);

	dir->moved_at = loop_now(duplex->loop);
	dir->pump = (struct tcp_pump){
		.from = from, .to = to, .slab = duplex->slab, .pipes = plain ? duplex->pipes : NULL
	};
}

void tcp_duplex_begin(struct tcp_duplex *duplex, struct block *first)
{
	duplex->answered_at = MONO_NEVER;
	direction_init(duplex, &duplex->up, duplex->client, duplex->origin);
	direction_init(duplex, &duplex->down, duplex->origin, duplex->client);
	if (first)
		tcp_pump_begin_with(&duplex->up.pump, first);
	conn_set_events(duplex->client, &events, duplex);
	conn_set_events(duplex->origin, &events, duplex);
	/* A client that sends first has usually done so by now. */
	duplex_run(duplex, &duplex->up);
}

void tcp_duplex_end(struct tcp_duplex *duplex)
{
	tcp_pump_fini(&duplex->up.pump);
	tcp_pump_fini(&duplex->down.pump);
}
