/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_survival: an origin that closes its connection without a response may have crashed, and the
 * request may be the cause. A new connection shows whether it still runs. Nothing is sent on it.
 * The first is at once, because the next such request may be on its way. If that succeeds, a second
 * follows, because a dying process may close its listener last.
 */
#include "cluster/model/thresholds.h"
#include "edge/fetch/fetch_priv.h"

#define SURVIVAL_KIND OBJ_KIND('s', 'u', 'r', 'v')

struct fetch_survival {
	uint32_t kind;
	struct fetch *fetch;
	struct addr origin;
	struct loop_timer timer; /* until the connection begins, and then until it times out */
	struct conn *conn;       /* owned; NULL: not yet */
	bool is_second;
};

void fetch_survival_end(struct fetch *fetch)
{
	struct fetch_survival *check = TAKE(fetch->survival);

	if (!check)
		return;
	loop_timer_stop(&check->timer);
	conn_close(check->conn);
}

static void conclude_survival(struct fetch *fetch, bool is_alive)
{
	fetch_survival_end(fetch);
	fetch->touched = true;
	if (!is_alive)
		fetch->reason = REASON_ORIGIN_DIED;
	else if (retry_was_unsent(fetch->reason)) /* that was a later try */
		fetch->reason = REASON_ORIGIN_CLOSED;
	loop_defer_soon(fetch->ctx->loop, &fetch->task);
}

static void on_survivor_open(struct conn *conn, void *arg)
{
	struct fetch_survival *check = OBJ_CAST(struct fetch_survival, arg, SURVIVAL_KIND);

	MUST(conn == check->conn);
	if (check->is_second) {
		conclude_survival(check->fetch, true);
		return;
	}
	check->is_second = true;
	conn_close(TAKE(check->conn));
	loop_timer_set(&check->timer,
		       mono_add_ms(loop_now(check->fetch->ctx->loop), SURVIVAL_DELAY_MS));
}

static void on_survivor_failed(struct conn *conn, void *arg)
{
	(void)conn;
	conclude_survival(OBJ_CAST(struct fetch_survival, arg, SURVIVAL_KIND)->fetch, false);
}

static void on_survival_timer(void *arg)
{
	static const struct conn_events events = { .on_open = on_survivor_open,
						   .on_failed = on_survivor_failed };
	struct fetch_survival *check = OBJ_CAST(struct fetch_survival, arg, SURVIVAL_KIND);
	struct fetch *fetch = check->fetch;
	const struct conn_target target = { .addr = check->origin,
					    .max_fd = fetch->ctx->origin_max_fd };

	if (check->conn ||
	    conn_connect(fetch->ctx->loop, &target, &events, check, &check->conn) < 0)
		conclude_survival(fetch, false);
	else
		loop_timer_set(&check->timer, mono_add_ms(loop_now(fetch->ctx->loop),
							  fetch->pool->conf->connect_timeout_ms));
}

void fetch_survival_note_drop(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;

	if (!fetch->checks_survival || fetch->pool->origins_are_edges)
		return;
	if (!fetch->survival)
		fetch->survival = ARENA_NEW(&fetch->arena, struct fetch_survival);
	if (!fetch->survival)
		return;
	*fetch->survival = (struct fetch_survival){ SURVIVAL_KIND, fetch,
						    .origin = *origin_addr(try->origin) };
	loop_timer_init(&fetch->survival->timer, fetch->ctx->loop, on_survival_timer,
			fetch->survival);
}

void fetch_survival_begin(struct fetch *fetch)
{
	MUST(fetch->state == FETCH_IDLE && fetch->survival);
	on_survival_timer(fetch->survival);
}
