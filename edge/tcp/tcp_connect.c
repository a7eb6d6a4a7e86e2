/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_connect: a retry is always safe, because no origin has received client data yet. If all
 * origins are at their limit, the connection waits in the pool's queue, along with HTTP requests.
 */
#include "edge/tcp/tcp_connect.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/proxy_protocol.h"

static const struct conn_events connect_events;
static void wait_in_line(struct tcp_dial *dial);

static void fail_later(struct tcp_dial *dial, enum close_reason reason)
{
	dial->reason = reason;
	loop_defer_soon(dial->env->loop, &dial->task);
}

static void on_task(void *arg)
{
	struct tcp_dial *dial = arg;

	dial->on_failed(dial->arg, dial->reason);
}

/* Takes a reference to the picked origin. */
static enum pool_outcome pick(struct tcp_dial *dial)
{
	int outcome = pool_pick(dial->pool->pool, &dial->choice, &dial->tried,
				loop_now(dial->env->loop), &dial->pick);

	if (outcome == POOL_PICKED) {
		origin_ref(dial->pick.origin);
		origin_unref(dial->origin);
		dial->origin = dial->pick.origin;
	}
	return (enum pool_outcome)outcome;
}

static void seat_give(struct tcp_dial *dial, enum pool_result result)
{
	if (!dial->pick.pool)
		return;
	pool_done(&dial->pick, result);
	if (dial->pool->queue)
		queue_seat_freed(dial->pool->queue);
}

static int connect_begin(struct tcp_dial *dial)
{
	enum proxy_version version = (enum proxy_version)dial->pool->conf->proxy_protocol;
	uint8_t header[PROXY_WRITE_BYTES];
	size_t len = 0;

	if (version != PROXY_OFF)
		len = proxy_write(version, conn_remote_addr(dial->client),
				  conn_local_addr(dial->client), header);
	if (dial->n_tries++)
		metric_add(dial->env->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
	dial->begun_at = loop_now(dial->env->loop);
	return err_pass(origin_connect(dial->origin, span_of(header, len), &connect_events, dial,
				       &dial->conn));
}

/* Excludes the origin from the next pick. */
static void try_end(struct tcp_dial *dial, enum close_reason reason)
{
	metric_add(dial->env->metrics, EDGE_METRIC_ORIGIN_CONNECT_FAILURES, 1);
	LOG_WARN("origin.connect", kv_str("pool", dial->pool->conf->name),
		 kv_addr("origin", origin_addr(dial->origin)),
		 kv_str("reason", reason_word(reason)),
		 kv_str("detail", dial->conn ? conn_reason(dial->conn) : ""));
	conn_close(TAKE(dial->conn));
	seat_give(dial, reason == REASON_MEMORY ? POOL_LEFT : POOL_UNREACHABLE);
	pool_tried_add(&dial->tried, origin_own_id(dial->origin));
	dial->reason = reason;
}

static void go_on(struct tcp_dial *dial, enum pool_outcome outcome)
{
	while (outcome == POOL_PICKED) {
		int r = connect_begin(dial);
		if (r == 0)
			return;
		try_end(dial, r == -ENOMEM ? REASON_MEMORY : REASON_ORIGIN_CONNECT);
		outcome = dial->n_tries <= dial->pool->conf->retries ? pick(dial) : POOL_ALL_TRIED;
	}
	if (outcome == POOL_ALL_BUSY)
		wait_in_line(dial);
	else /* when all were tried, the last failure's reason stays */
		fail_later(dial, outcome == POOL_ALL_DOWN ? REASON_NO_ORIGIN : dial->reason);
}

static void try_failed(struct tcp_dial *dial, enum close_reason reason)
{
	try_end(dial, reason);
	go_on(dial, dial->n_tries <= dial->pool->conf->retries ? pick(dial) : POOL_ALL_TRIED);
}

static void on_open(struct conn *conn, void *arg)
{
	struct tcp_dial *dial = arg;
	mono_t now = loop_now(dial->env->loop);

	MUST(dial->conn == conn);
	conn_set_deadline(conn, MONO_NEVER);
	pool_heard(&dial->pick, 0, mono_diff_us(now, dial->begun_at), now);
	dial->on_open(dial->arg, TAKE(dial->conn));
}

static void on_failed(struct conn *conn, void *arg)
{
	try_failed(arg, conn_is_established(conn) ? REASON_ORIGIN_TLS : REASON_ORIGIN_CONNECT);
}

static void on_deadline(struct conn *conn, void *arg)
{
	(void)conn;
	try_failed(arg, REASON_ORIGIN_CONNECT_TIMEOUT);
}

static void on_ready(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
	UNREACHABLE(); /* no I/O interest is set before it is open */
}

static const struct conn_events connect_events = {
	.on_open = on_open,
	.on_readable = on_ready,
	.on_writable = on_ready,
	.on_deadline = on_deadline,
	.on_failed = on_failed,
};

static void line_leave(struct tcp_dial *dial)
{
	struct metric_block *metrics = dial->env->metrics;
	int64_t waited_us = mono_diff_us(loop_now(dial->env->loop), dial->place.since);

	queue_leave(&dial->place);
	dial->waits = false;
	metric_move(metrics, EDGE_METRIC_QUEUE_WAITING, -1);
	metric_observe_us(metrics, EDGE_METRIC_QUEUE_TIME, (uint64_t)waited_us);
}

static bool on_seat(void *arg)
{
	struct tcp_dial *dial = arg;
	enum pool_outcome outcome = pick(dial);

	if (outcome == POOL_ALL_BUSY)
		return false;
	line_leave(dial);
	go_on(dial, outcome);
	return true;
}

static void on_late(void *arg)
{
	struct tcp_dial *dial = arg;

	line_leave(dial);
	fail_later(dial, REASON_QUEUE_TIMEOUT);
}

static void wait_in_line(struct tcp_dial *dial)
{
	struct queue *queue = dial->pool->queue;

	dial->place = (struct queue_place){
		.choosy = dial->tried.n > 0, .on_seat = on_seat, .on_late = on_late, .arg = dial
	};
	if (!queue || queue_enter(queue, &dial->place) == QUEUE_FULL) {
		fail_later(dial, REASON_ORIGINS_BUSY);
		return;
	}
	dial->waits = true;
	metric_move(dial->env->metrics, EDGE_METRIC_QUEUE_WAITING, 1);
}

void tcp_dial_begin(struct tcp_dial *dial)
{
	const struct queue *queue = dial->pool->queue;

	dial->task = (struct loop_task){ .fn = on_task, .arg = dial };
	/* A new connection must not overtake those in the queue. */
	go_on(dial, queue && queue_has_line(queue) ? POOL_ALL_BUSY : pick(dial));
}

void tcp_dial_end(struct tcp_dial *dial)
{
	if (!dial->pool)
		return;
	if (dial->waits)
		line_leave(dial);
	loop_undefer(dial->env->loop, &dial->task);
	seat_give(dial, dial->conn ? POOL_LEFT : POOL_OK);
	conn_close(TAKE(dial->conn));
	origin_unref(TAKE(dial->origin));
}
