/* SPDX-License-Identifier: Apache-2.0
 *
 * request_body: the size limit is checked against Content-Length, and again as bytes arrive.
 */
#include "edge/exchange/request_body.h"

#include "core/base/obj.h"
#include "edge/exchange/guard/guard_stage.h"
#include "edge/exchange/proxy/mirror.h"
#include "edge/exchange/state_machine/machine.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/route/route_select.h"

bool check_body_limit(struct exchange *x)
{
	uint64_t max_bytes = route_max_body_bytes(x->service, x->route);

	machine_of(x)->max_body_bytes = max_bytes;
	return !max_bytes || !x->request->has_length || x->request->body_length <= max_bytes;
}

enum exchange_step step_buffer(struct exchange *x)
{
	exchange_want_body(x);
	return STEP_WAIT;
}

static void buffer_request_body(struct exchange *x, struct chain *body, bool end)
{
	size_t n_bytes = body->bytes;
	int r = body_buffer_append(x->buffer, body);

	if (r == BODY_BUFFER_FULL && guard_stage_takes_large(x)) {
		exchange_resume(
			x, enter_state(x, EXCHANGE_GUARD)); /* the rest stays with the responder */
		return;
	}
	machine_of(x)->request_bytes += n_bytes;
	if (r != BODY_BUFFER_OK) {
		chain_clear(body);
		exchange_fail(x, r < 0 ? REASON_MEMORY : REASON_CLIENT_BODY_LARGE);
	} else if (end) {
		x->is_buffered = true;
		exchange_resume(x, enter_state(x, guard_stage_is_pending(x) ? EXCHANGE_GUARD
									    : EXCHANGE_FETCH));
	}
}

void on_request_body(void *arg, struct chain *body, bool end)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);
	struct exchange_machine *m = machine_of(x);
	size_t before = body->bytes;
	int r = 0;

	if (m->max_body_bytes && m->state != EXCHANGE_TUNNEL && !x->is_local &&
	    before > m->max_body_bytes - MIN(m->max_body_bytes, m->request_bytes)) {
		chain_clear(body);
		exchange_fail(x, REASON_CLIENT_BODY_LARGE);
		return;
	}
	if (x->mirror)
		mirror_body(x, body, m->request_bytes, end);
	if (m->state == EXCHANGE_BUFFER) {
		buffer_request_body(x, body, end);
		return;
	}
	if (!x->is_local && x->fetch && fetch_accepts_body(x->fetch))
		r = fetch_send_body(x->fetch, body, end);
	else
		chain_clear(body); /* the response does not need it */
	m->request_bytes += before - body->bytes;
	if (end)
		outcome_on_request_end(x);
	exchange_timeouts_touch_tunnel(x);
	if (r < 0)
		exchange_fail(x, REASON_MEMORY);
}

void on_request_trailers(void *arg, const struct http_head *trailers)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (machine_of(x)->state == EXCHANGE_BUFFER)
		x->trailers = trailers;
	else if (!x->is_local && x->fetch && fetch_accepts_body(x->fetch))
		fetch_set_trailers(x->fetch, trailers);
}
