/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_requests: a request becomes one purge, for both schemes. If it names a port, that may be
 * only the listener that it was sent to, so the edge's other ports get a purge each.
 */
#include "edge/control/purge_requests.h"

#include <stdio.h>

#include "core/base/obj.h"
#include "edge/control/control_priv.h"

static void fail_purge_request(struct purge_request *request, enum close_reason reason,
			       const char *error)
{
	request->reason = reason;
	snprintf(request->error, sizeof(request->error), "%s", error);
}

static void end_requested_purge(struct purge_request *request)
{
	if (--request->n_running > 0)
		return;
	LIST_REMOVE(request, link);
	purge_request_reply(request);
}

static void on_requested_purge_done(struct edge_control *control, void *request,
				    const struct purge_result *purged)
{
	(void)control;
	if (purged->r < 0)
		fail_purge_request(request, REASON_PURGE_FAILED,
				   "this edge has not applied or saved the purge");
	end_requested_purge(request);
}

static void start_requested_purge(struct edge_control *control, struct purge_request *request,
				  struct span port)
{
	char url[PURGE_MAX_BYTES], reterr[EDGE_PURGE_ERROR_MAX] = "";

	snprintf(url, sizeof(url), "//%.*s%.*s%s", SPAN_FMT(request->host), SPAN_FMT(port),
		 request->target);
	const struct edge_purge purge = { .kind = request->kind, .text = span_str(url) };
	request->n_running++;
	/* The old process of a binary upgrade could purge only itself. */
	int r = control->daemon.has_successor
			? edge_purge_refuse(reterr)
			: (control->daemon.cluster ? edge_purge_cluster : edge_purge_local)(
				  control, &purge, reterr, on_requested_purge_done, request);
	if (r == EDGE_PURGE_DONE)
		return;
	request->n_running--;
	fail_purge_request(request, r == -EINVAL ? REASON_PURGE_INVALID : REASON_PURGE_FAILED,
			   reterr[0] ? reterr : "the edge is out of memory");
}

static void purge_other_ports(struct edge_control *control, struct purge_request *request)
{
	const struct edge_conf *edge = control->config->edge;
	char text[sizeof(":65535")];

	start_requested_purge(control, request, SPAN_LIT(""));
	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];
		uint16_t port = (uint16_t)listener->public_port ?: addr_port(&listener->address);

		snprintf(text, sizeof(text), ":%u", port);
		if (port && port != (listener->tls.set ? 443 : 80) && !listener->tcp.set &&
		    !listener->rescue && !span_eq(request->port, span_str(text)))
			start_requested_purge(control, request, span_str(text));
	}
}

static void on_purge_request(struct mail *mail, bool dropped)
{
	struct purge_request *request = CONTAINER_OF(mail, struct purge_request, mail);

	if (dropped) {
		purge_request_unref(request);
		return;
	}
	struct edge_control *control =
		OBJ_CAST(struct edge_control, request->inbox->arg, CONTROL_KIND);

	LIST_INSERT_HEAD(&request->inbox->started, request, link);
	request->n_running = 1;
	start_requested_purge(control, request, request->port);
	if (request->port.len && request->reason == REASON_DONE)
		purge_other_ports(control, request);
	end_requested_purge(request);
}

struct purge_inbox *purge_requests_open(struct edge_control *control)
{
	control->purge_inbox = (struct purge_inbox){ .mailbox = &control->daemon.mailbox,
						     .fn = on_purge_request,
						     .arg = control };
	return &control->purge_inbox;
}

void purge_requests_cancel(struct edge_control *control)
{
	struct purge_request *request;

	while ((request = LIST_FIRST(&control->purge_inbox.started))) {
		LIST_REMOVE(request, link);
		fail_purge_request(request, REASON_PURGE_FAILED, DAEMON_UNSETTLED);
		purge_request_reply(request);
	}
}

void purge_requests_close(struct edge_control *control)
{
	struct purge_request *request;

	while ((request = LIST_FIRST(&control->purge_inbox.started))) {
		LIST_REMOVE(request, link);
		purge_request_unref(request);
	}
}
