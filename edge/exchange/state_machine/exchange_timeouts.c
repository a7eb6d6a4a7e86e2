/* SPDX-License-Identifier: Apache-2.0
 *
 * exchange_timeouts: sets the exchange's one timer: the route's total timeout, and after an
 * upgrade such as WebSocket, the tunnel's idle timeout.
 */
#include "edge/exchange/state_machine/machine.h"

void exchange_timeouts_apply(struct exchange *x)
{
	static const struct request_timeouts none;
	const struct request_timeouts *own = x->route->conf->merged_timeouts;
	const struct request_timeouts *timeouts = own ? own : &none;
	int64_t total_ms = timeouts->total_set ? timeouts->total_ms : x->config->total_timeout_ms;
	struct exchange_machine *m = machine_of(x);

	if (total_ms)
		loop_timer_set(&m->timeout, mono_add_ms(x->began_at, total_ms));
	else
		loop_timer_stop(&m->timeout);
	m->responder->ops->set_timeouts(m->responder, timeouts->client_body_ms,
					timeouts->client_write_ms);
}

void exchange_timeouts_touch_tunnel(struct exchange *x)
{
	if (machine_of(x)->state != EXCHANGE_TUNNEL)
		return;
	const struct request_timeouts *own = x->route->conf->merged_timeouts;
	int64_t idle_ms = timeout_or(own ? own->tunnel_idle_ms : 0, x->config->tunnel_idle_ms);

	machine_of(x)->tunnel_moved_at = loop_now(x->ctx->loop);
	loop_timer_set(&machine_of(x)->timeout, mono_add_ms(loop_now(x->ctx->loop), idle_ms));
}
