/* SPDX-License-Identifier: Apache-2.0
 *
 * send_response: the one path to the client for every response, whatever its source. Nothing is
 * buffered here: what the filters and the responder cannot take stays with the source. The exchange
 * owns a pipe while the responder empties it, so that the number of unsent bytes is known at the
 * end.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/state_machine/machine.h"
#include "edge/http/edge_metrics_list.h"

/* ---- sources ---- */

enum exchange_step exchange_deliver(struct exchange *x, const struct response_source *source)
{
	machine_goto(x, EXCHANGE_DELIVER);
	machine_of(x)->source = source;
	/* Deferred, because exchange_begin() must not call the responder. */
	loop_defer_soon(x->ctx->loop, &machine_of(x)->task);
	return STEP_WAIT;
}

void exchange_relay(struct exchange *x, const struct response_source *source, bool is_tunnel)
{
	machine_goto(x, is_tunnel ? EXCHANGE_TUNNEL : EXCHANGE_DELIVER);
	machine_of(x)->source = source;
}

enum encoded_copy exchange_use_encoded(struct exchange *x, enum coding coding,
				       struct http_head *head)
{
	const struct response_source *source = machine_of(x)->source;

	return source->use_encoded ? source->use_encoded(x, coding, head) : ENCODED_COPY_NONE;
}

enum exchange_step machine_deliver(struct exchange *x)
{
	if (!machine_of(x)->pipe)
		machine_of(x)->source->pump(x);
	return STEP_WAIT;
}

/* The filter nearest to the client drains first. */
static int resume_body_filters(struct body_filter *filter)
{
	int r = filter->next ? resume_body_filters(filter->next) : FILTER_READY;

	return err_pass(r == FILTER_READY && filter->resume ? filter->resume(filter) : r);
}

void exchange_pump(struct exchange *x)
{
	struct exchange_machine *m = machine_of(x);

	if (!x->head_sent)
		return;
	MUST(!m->pipe || !m->pipe->bytes);
	machine_drop_pipe(x);
	int r = m->body_filters ? resume_body_filters(m->body_filters) : FILTER_READY;
	if (r < 0)
		exchange_fail(x, REASON_MEMORY);
	else if (r == FILTER_READY)
		m->source->pump(x);
}

/* ---- the head ---- */

void exchange_send_interim(struct exchange *x, const struct http_head *head)
{
	struct responder *responder = machine_of(x)->responder;

	if (!x->is_local && (x->request->version_major > 1 || x->request->version_minor > 0))
		responder->ops->send_interim(responder, head);
}

static void open_tunnel(struct exchange *x)
{
	metric_add(x->ctx->metrics, EDGE_METRIC_TUNNELS, 1);
	metric_move(x->ctx->metrics, EDGE_METRIC_TUNNELS_OPEN, 1);
	loop_timer_stop(&machine_of(x)->timeout);
	exchange_timeouts_touch_tunnel(x);
	exchange_want_body(x);
}

int exchange_send_head(struct exchange *x, struct http_head *head, bool end)
{
	struct exchange_machine *m = machine_of(x);
	unsigned point = !x->fetch ? ON_EDGE : x->is_rescued_out ? ON_RESCUED : ON_ORIGIN;

	MUST(m->source && !x->head_sent);
	x->is_head_only = end;
	/* A local response passed ON_EDGE when it was prepared. */
	int r = m->pipeline->filter_head(x, head, x->is_local ? ON_SEND : point | ON_SEND);
	if (r < 0)
		return err_pass(r);
	m->response = head;
	r = m->responder->ops->send_head(m->responder, head, end);
	if (r < 0)
		return err_pass(r);
	x->head_sent = true;
	if (m->state == EXCHANGE_TUNNEL)
		open_tunnel(x);
	return 0;
}

/* ---- the body ---- */

void exchange_add_body_filter(struct exchange *x, struct body_filter *filter)
{
	struct body_filter **last = &machine_of(x)->body_filters;

	MUST(machine_of(x)->source && !x->head_sent && !filter->x);
	while (*last)
		last = &(*last)->next;
	*last = filter;
	filter->x = x;
	filter->cleanup = (struct exchange_cleanup){ .release = filter->release, .arg = filter };
	exchange_add_cleanup(x, &filter->cleanup);
}

static int send_to_responder(struct exchange *x, struct chain *body, bool end)
{
	struct responder *responder = machine_of(x)->responder;
	size_t before = body->bytes;
	int r = responder->ops->send_body(responder, body, end);

	x->response_bytes += before - body->bytes;
	machine_of(x)->is_responder_busy = end || body->bytes;
	return err_pass(r);
}

bool exchange_awaits_source(const struct exchange *x)
{
	return !machine_of_const(x)->is_responder_busy && !machine_of_const(x)->pipe &&
	       !x->bandwidth;
}

int body_filter_pass(struct body_filter *filter, struct chain *body, bool end)
{
	struct body_filter *next = filter->next;

	return err_pass(next ? next->body(next, body, end)
			     : send_to_responder(filter->x, body, end));
}

int exchange_send_body(struct exchange *x, struct chain *body, bool end)
{
	struct body_filter *first = machine_of(x)->body_filters;

	MUST(x->head_sent);
	exchange_timeouts_touch_tunnel(x);
	return err_pass(first ? first->body(first, body, end) : send_to_responder(x, body, end));
}

void exchange_send_trailers(struct exchange *x, const struct http_head *trailers)
{
	struct responder *responder = machine_of(x)->responder;

	responder->ops->set_trailers(responder, trailers);
}

void machine_drop_pipe(struct exchange *x)
{
	struct splice_pipe *pipe = TAKE(machine_of(x)->pipe);

	if (!pipe)
		return;
	x->response_bytes -= pipe->bytes;
	machine_of(x)->piped_bytes -= pipe->bytes;
	splice_release(pipe);
}

/* ---- splicing ---- */

bool exchange_can_splice(const struct exchange *x)
{
	const struct exchange_machine *m = machine_of_const(x);

	return !m->body_filters && x->ctx->pipes && m->state != EXCHANGE_TUNNEL &&
	       m->responder->ops->accepts_pipes && m->responder->ops->accepts_pipes(m->responder);
}

bool exchange_send_pipe(struct exchange *x, struct splice_pipe *pipe)
{
	struct exchange_machine *m = machine_of(x);

	MUST(!m->pipe && !m->body_filters && !x->is_local);
	m->pipe = pipe;
	x->response_bytes += pipe->bytes;
	m->piped_bytes += pipe->bytes;
	if (m->responder->ops->send_pipe(m->responder, pipe) < 0) {
		exchange_fail(x, REASON_MEMORY);
		return false;
	}
	if (!pipe->bytes)
		machine_drop_pipe(x);
	return !m->pipe;
}
