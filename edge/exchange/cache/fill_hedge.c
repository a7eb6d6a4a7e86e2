/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_hedge: a hedged request to the local origins while another edge is late. It replaces
 * fill->fetch if that loses or fails, and the fill's own callbacks then receive its body.
 */
#include "edge/exchange/cache/fill_peer.h"
#include "edge/exchange/cache/fill_priv.h"

void fill_hedge_stop(struct fill *fill)
{
	loop_timer_stop(&fill->hedge_timer);
	fetch_leave(TAKE(fill->hedge));
}

static void on_fill_hedge_interim(void *arg, const struct http_head *head)
{
	OBJ_CAST(struct fill, arg, FILL_KIND)->origins.events->on_interim(arg, head);
}

static void on_fill_hedge_head(void *arg, struct http_head *head, bool end)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->hedge && head->status >= 500) {
		fill_hedge_stop(fill);
		return;
	}
	if (fill->hedge)
		fill_peer_on_failure(fill, REASON_ORIGIN_FIRST_BYTE);
	fetch_hand_over(fill->fetch, &fill->request, fill->origins.events, fill);
	fill->origins.events->on_head(fill, head, end);
}

static void on_fill_hedge_failed(void *arg, enum close_reason reason)
{
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);

	if (fill->hedge)
		fill_hedge_stop(fill);
	else
		fill->origins.events->on_failed(fill, reason);
}

/* The other edge's fetch goes on: if origins are just slow, only that one can finish in time. */
void fill_hedge_on_timer(void *arg)
{
	static const struct fetch_events events = {
		.on_interim = on_fill_hedge_interim,
		.on_head = on_fill_hedge_head,
		.on_failed = on_fill_hedge_failed,
	};
	struct fill *fill = OBJ_CAST(struct fill, arg, FILL_KIND);
	struct fetch_setup setup = fill->origins;

	setup.events = &events;
	if (fill->peer &&
	    (fill->hits_only || fill->is_range)) /* the client's own request follows */
		fill_peer_on_failure(fill, REASON_ORIGIN_FIRST_BYTE);
	else if (fill->peer)
		(void)fetch_begin(&setup, &fill->hedge);
}

void fill_hedge_schedule(struct fill *fill, const struct exchange *x)
{
	const struct request_timeouts *own = fill->origins.timeouts;
	int64_t total_ms = own && own->total_set ? own->total_ms : fill->config->total_timeout_ms;
	mono_t now = loop_now(fill->ctx->loop);

	if (total_ms)
		loop_timer_set(&fill->hedge_timer,
			       mono_add_ms(now, (total_ms - mono_diff_ms(now, x->began_at)) / 2));
}
