/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_connect: a retry is always safe, because no origin has received client data yet. If all
 * origins are at their limit, the connection waits in the pool's queue, along with HTTP requests.
 */
#include "edge/tcp/tcp_connect.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/proxy_protocol_codec.h"

static const struct conn_events connect_events;
static void dial_enqueue(struct tcp_dial *dial);

static void dial_fail_later(struct tcp_dial *dial, enum close_reason reason)
{
	dial->reason = reason;
	loop_defer_soon(dial->ctx->loop, &dial->task);
}

static void dial_report_failure(void *arg)
{
	struct tcp_dial *dial = arg;

	dial->on_failed(dial->arg, dial->reason);
}

/* Takes a reference to the picked origin. */
static enum pool_outcome dial_pick(struct tcp_dial *dial)
{
	int outcome = pool_pick(dial->pool->pool, &dial->request, &dial->tried,
				loop_now(dial->ctx->loop), &dial->pick);

	if (outcome == POOL_PICKED) {
		origin_ref(dial->pick.origin);
		origin_unref(dial->origin);
		dial->origin = dial->pick.origin;
	}
	return (enum pool_outcome)outcome;
}

static void dial_release_slot(struct tcp_dial *dial, enum pool_result result)
{
	if (!dial->pick.pool)
		return;
	pool_done(&dial->pick, result);
	if (dial->pool->queue)
		wait_queue_signal(dial->pool->queue);
}

static int dial_connect(struct tcp_dial *dial)
{
	const struct addr client = conn_remote_addr(dial->client);
	enum proxy_version version = (enum proxy_version)dial->pool->conf->proxy_protocol;
	uint8_t header[PROXY_WRITE_BYTES];
	size_t len = 0;

	if (version != PROXY_OFF)
		len = proxy_write(version, &client, conn_local_addr(dial->client), header);
	if (dial->n_tries++)
		metric_add(dial->ctx->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
	dial->begun_at = loop_now(dial->ctx->loop);
	struct origin *named = origin_for_host(dial->origin, dial->server_name);
	if (!named)
		return err_new(-ENOMEM);
	origin_unref(dial->origin);
	dial->origin = named;
	return err_pass(origin_connect(named, span_of(header, len), SPAN_NONE, &connect_events,
				       dial, &dial->conn));
}

/* Excludes the origin from the next pick. */
static void dial_end_attempt(struct tcp_dial *dial, enum close_reason reason, const char *detail)
{
	metric_add(dial->ctx->metrics, EDGE_METRIC_ORIGIN_CONNECT_FAILURES, 1);
	LOG_WARN("origin.connect", kv_str("pool", dial->pool->conf->name),
		 kv_addr("origin", origin_addr(dial->origin)),
		 kv_str("reason", reason_name(reason)), kv_str("detail", detail));
	conn_close(TAKE(dial->conn));
	/* A client must not eject an origin by naming an unknown host. */
	bool is_blameless = reason == REASON_MEMORY ||
			    (reason == REASON_ORIGIN_TLS && dial->origin != dial->pick.origin);
	dial_release_slot(dial, is_blameless ? POOL_CANCELLED : POOL_UNREACHABLE);
	pool_tried_add(&dial->tried, origin_get_id(dial->origin));
	dial->reason = reason;
}

static void dial_continue(struct tcp_dial *dial, enum pool_outcome outcome)
{
	while (outcome == POOL_PICKED) {
		int r = dial_connect(dial);
		if (r == 0)
			return;
		dial_end_attempt(dial, r == -ENOMEM ? REASON_MEMORY : REASON_ORIGIN_CONNECT,
				 conn_connect_error(origin_addr(dial->origin), r));
		outcome = dial->n_tries <= dial->pool->conf->retries ? dial_pick(dial)
								     : POOL_ALL_TRIED;
	}
	if (outcome == POOL_ALL_BUSY)
		dial_enqueue(dial);
	else /* when all were tried, the last failure's reason stays */
		dial_fail_later(dial, outcome == POOL_ALL_DOWN ? REASON_NO_ORIGIN : dial->reason);
}

static void dial_retry(struct tcp_dial *dial, enum close_reason reason)
{
	dial_end_attempt(dial, reason, conn_reason(dial->conn));
	dial_continue(dial, dial->n_tries <= dial->pool->conf->retries ? dial_pick(dial)
								       : POOL_ALL_TRIED);
}

static void dial_on_open(struct conn *conn, void *arg)
{
	struct tcp_dial *dial = arg;
	mono_t now = loop_now(dial->ctx->loop);

	MUST(dial->conn == conn);
	conn_set_deadline(conn, MONO_NEVER);
	pool_on_response(&dial->pick, 0, mono_diff_us(now, dial->begun_at), now);
	dial->on_open(dial->arg, TAKE(dial->conn));
}

static void dial_on_failed(struct conn *conn, void *arg)
{
	dial_retry(arg, conn_is_established(conn) ? REASON_ORIGIN_TLS : REASON_ORIGIN_CONNECT);
}

static void dial_on_deadline(struct conn *conn, void *arg)
{
	(void)conn;
	dial_retry(arg, REASON_ORIGIN_CONNECT_TIMEOUT);
}

static void dial_on_unexpected(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
	UNREACHABLE(); /* no I/O interest is set before it is open */
}

static const struct conn_events connect_events = {
	.on_open = dial_on_open,
	.on_readable = dial_on_unexpected,
	.on_writable = dial_on_unexpected,
	.on_deadline = dial_on_deadline,
	.on_failed = dial_on_failed,
};

static void dial_dequeue(struct tcp_dial *dial)
{
	struct metric_block *metrics = dial->ctx->metrics;
	int64_t waited_us = mono_diff_us(loop_now(dial->ctx->loop), dial->place.since);

	wait_queue_leave(&dial->place);
	dial->waits = false;
	metric_move(metrics, EDGE_METRIC_QUEUE_WAITING, -1);
	metric_observe_us(metrics, EDGE_METRIC_QUEUE_TIME, (uint64_t)waited_us);
}

static bool dial_on_capacity(void *arg)
{
	struct tcp_dial *dial = arg;
	enum pool_outcome outcome = dial_pick(dial);

	if (outcome == POOL_ALL_BUSY)
		return false;
	dial_dequeue(dial);
	dial_continue(dial, outcome);
	return true;
}

static void dial_on_queue_timeout(void *arg)
{
	struct tcp_dial *dial = arg;

	dial_dequeue(dial);
	dial_fail_later(dial, REASON_QUEUE_TIMEOUT);
}

static void dial_enqueue(struct tcp_dial *dial)
{
	struct wait_queue *queue = dial->pool->queue;

	dial->place = (struct wait_queue_entry){ .restricted = dial->tried.n > 0,
						 .on_capacity = dial_on_capacity,
						 .on_timeout = dial_on_queue_timeout,
						 .arg = dial };
	if (!queue || wait_queue_enter(queue, &dial->place) == WAIT_QUEUE_FULL) {
		dial_fail_later(dial, REASON_ORIGINS_BUSY);
		return;
	}
	dial->waits = true;
	metric_move(dial->ctx->metrics, EDGE_METRIC_QUEUE_WAITING, 1);
}

void tcp_dial_begin(struct tcp_dial *dial)
{
	const struct wait_queue *queue = dial->pool->queue;

	dial->task = (struct loop_task){ .fn = dial_report_failure, .arg = dial };
	/* A new connection must not overtake those in the queue. */
	dial_continue(dial,
		      queue && wait_queue_has_backlog(queue) ? POOL_ALL_BUSY : dial_pick(dial));
}

void tcp_dial_end(struct tcp_dial *dial)
{
	if (!dial->pool)
		return;
	if (dial->waits)
		dial_dequeue(dial);
	loop_undefer(dial->ctx->loop, &dial->task);
	dial_release_slot(dial, dial->conn ? POOL_CANCELLED : POOL_OK);
	conn_close(TAKE(dial->conn));
	origin_unref(TAKE(dial->origin));
}
