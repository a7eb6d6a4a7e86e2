/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_duplex: two pumps, and one deadline for both, which is set on the client's connection.
 */
#include "edge/tcp/tcp_duplex.h"

#include "core/base/obj.h"
#include "edge/http/edge_metrics.h"

enum { LOOK_MS = 20 }; /* for conditions that raise no event */

static mono_t idle_at(const struct tcp_ways *ways)
{
	bool half = ways->up.pump.ended || ways->down.pump.ended;

	return mono_add_ms(mono_max(ways->up.moved_at, ways->down.moved_at),
			   half ? ways->half_closed_ms : ways->idle_ms);
}

static mono_t given_up_at(const struct tcp_way *way)
{
	return mono_add_ms(way->moved_at, way->patience_ms);
}

static mono_t look_at(const struct tcp_ways *ways, const struct tcp_way *way)
{
	switch (way->outcome) {
	case TCP_PUMP_HOLDS:
		return given_up_at(way);
	case TCP_PUMP_STARVES:
	case TCP_PUMP_FROM_BROKEN:
		return mono_add_ms(loop_now(ways->loop), LOOK_MS);
	case TCP_PUMP_WAITS:
	case TCP_PUMP_ENDED:
	case TCP_PUMP_TO_BROKEN:
		return MONO_NEVER;
	}
	UNREACHABLE();
}

static void settle(struct tcp_ways *ways)
{
	const struct tcp_way *up = &ways->up, *down = &ways->down;

	conn_want(ways->client, up->outcome == TCP_PUMP_WAITS, down->outcome == TCP_PUMP_HOLDS);
	conn_want(ways->origin, down->outcome == TCP_PUMP_WAITS, up->outcome == TCP_PUMP_HOLDS);
	conn_set_deadline(ways->client, mono_min(idle_at(ways),
						 mono_min(look_at(ways, up), look_at(ways, down))));
}

/* After one side fails, a reset would discard data that the other has not acknowledged yet. */
static bool is_on_its_way(const struct tcp_ways *ways, const struct tcp_way *way)
{
	return way->outcome == TCP_PUMP_FROM_BROKEN &&
	       mono_before(loop_now(ways->loop), given_up_at(way)) &&
	       conn_unconfirmed(way->pump.to) > 0;
}

static void go_on(struct tcp_ways *ways)
{
	const struct tcp_way *up = &ways->up, *down = &ways->down;
	bool broken = up->outcome == TCP_PUMP_FROM_BROKEN || down->outcome == TCP_PUMP_FROM_BROKEN;

	if (tcp_ways_have_ended(ways) ||
	    (broken && !is_on_its_way(ways, up) && !is_on_its_way(ways, down)))
		ways->on_over(ways->arg, ways->reason);
	else
		settle(ways);
}

static void give_up(struct tcp_way *way)
{
	tcp_pump_give_up(&way->pump);
	way->outcome = TCP_PUMP_ENDED;
}

static void pump_run(struct tcp_ways *ways, struct tcp_way *way)
{
	enum edge_metric metric =
		way == &ways->up ? EDGE_METRIC_TCP_RECEIVED_BYTES : EDGE_METRIC_TCP_SENT_BYTES;
	uint64_t before = way->pump.n_bytes;

	way->outcome = (enum tcp_pump_outcome)tcp_pump_run(&way->pump);
	if (way->pump.n_bytes == before)
		return;
	if (before == 0 && way == &ways->down)
		ways->answered_at = loop_now(ways->loop);
	metric_add(ways->metrics, metric, way->pump.n_bytes - before);
	way->moved_at = loop_now(ways->loop);
}

static void way_run(struct tcp_ways *ways, struct tcp_way *way, struct tcp_way *back)
{
	bool is_up = way == &ways->up;

	pump_run(ways, way);
	switch (way->outcome) {
	case TCP_PUMP_FROM_BROKEN:
		ways->reason = is_up ? REASON_CLIENT_GONE : REASON_ORIGIN_CLOSED;
		give_up(back);
		return;
	case TCP_PUMP_TO_BROKEN:
		/* An origin that has finished sending need not receive the client's last bytes. */
		if (!is_up || !back->pump.ended)
			ways->reason = is_up ? REASON_ORIGIN_CLOSED : REASON_CLIENT_GONE;
		give_up(way);
		return;
	case TCP_PUMP_WAITS:
	case TCP_PUMP_HOLDS:
	case TCP_PUMP_STARVES:
	case TCP_PUMP_ENDED:
		return;
	}
	UNREACHABLE();
}

static void ways_run(struct tcp_ways *ways, struct tcp_way *way)
{
	struct tcp_way *back = way == &ways->up ? &ways->down : &ways->up;

	way_run(ways, way, back);
	if (ways->reason != REASON_DONE && !back->pump.ended)
		way_run(ways, back, way);
	go_on(ways);
}

static void on_readable(struct conn *conn, void *arg)
{
	struct tcp_ways *ways = arg;

	ways_run(ways, conn == ways->client ? &ways->up : &ways->down);
}

static void on_writable(struct conn *conn, void *arg)
{
	struct tcp_ways *ways = arg;

	ways_run(ways, conn == ways->client ? &ways->down : &ways->up);
}

static bool is_given_up(const struct tcp_ways *ways, const struct tcp_way *way)
{
	return way->outcome == TCP_PUMP_HOLDS &&
	       !mono_before(loop_now(ways->loop), given_up_at(way));
}

static void on_deadline(struct conn *conn, void *arg)
{
	struct tcp_ways *ways = arg;

	MUST(conn == ways->client);
	if (!mono_before(loop_now(ways->loop), idle_at(ways)))
		ways->on_over(ways->arg, REASON_TUNNEL_IDLE);
	else if (is_given_up(ways, &ways->down))
		ways->on_over(ways->arg, REASON_CLIENT_WRITE_TIMEOUT);
	else if (is_given_up(ways, &ways->up))
		ways->on_over(ways->arg, REASON_ORIGIN_SEND_TIMEOUT);
	else if (ways->up.outcome == TCP_PUMP_STARVES)
		ways_run(ways, &ways->up);
	else if (ways->down.outcome == TCP_PUMP_STARVES)
		ways_run(ways, &ways->down);
	else
		go_on(ways);
}

static void on_unasked(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
	UNREACHABLE(); /* both are open */
}

static const struct conn_events events = {
	.on_open = on_unasked,
	.on_readable = on_readable,
	.on_writable = on_writable,
	.on_deadline = on_deadline,
	.on_failed = on_unasked,
};

static void way_begin(const struct tcp_ways *ways, struct tcp_way *way, struct conn *from,
		      struct conn *to)
{
	bool plain = !conn_has_tls(from) && !conn_has_tls(to);

	way->moved_at = loop_now(ways->loop);
	way->pump = (struct tcp_pump){
		.from = from, .to = to, .slab = ways->slab, .pipes = plain ? ways->pipes : NULL
	};
}

void tcp_ways_begin(struct tcp_ways *ways, struct block *first)
{
	ways->answered_at = MONO_NEVER;
	way_begin(ways, &ways->up, ways->client, ways->origin);
	way_begin(ways, &ways->down, ways->origin, ways->client);
	if (first)
		tcp_pump_begin_with(&ways->up.pump, first);
	conn_set_events(ways->client, &events, ways);
	conn_set_events(ways->origin, &events, ways);
	/* A client that sends first has usually done so by now. */
	ways_run(ways, &ways->up);
}

void tcp_ways_end(struct tcp_ways *ways)
{
	tcp_pump_fini(&ways->up.pump);
	tcp_pump_fini(&ways->down.pump);
}
