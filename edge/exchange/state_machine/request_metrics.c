/* SPDX-License-Identifier: Apache-2.0
 *
 * request_metrics: counts a finished request's status class, body bytes, duration and close reason.
 */
#include "edge/exchange/state_machine/machine.h"
#include "edge/http/edge_metrics_list.h"

static void count_status(const struct exchange *x, struct metric_block *of_service, unsigned status)
{
	metric_add(of_service, (size_t)EDGE_METRIC_RESPONSES_2XX + status / 100 - 2, 1);
	if (status >= 500 && x->config != x->ctx->config)
		metric_add(of_service, EDGE_METRIC_SUPERSEDED_5XX, 1);
	if (x->service && exchange_is_probe(x))
		metric_add(x->ctx->metrics, EDGE_METRIC_PROBE_RESPONSES, 1);
}

void request_metrics_count(const struct exchange *x, int64_t duration_us)
{
	const struct exchange_machine *m = machine_of_const(x);
	struct metric_block *metrics = x->ctx->metrics, *of_service = exchange_service_metrics(x);
	unsigned status = x->head_sent ? m->response->status : 0;

	if (status >= 200 && status < 600 && !x->from_edge && !x->is_check)
		count_status(x, of_service, status);
	metric_move(metrics, EDGE_METRIC_REQUESTS_OPEN, -1);
	metric_add(metrics, EDGE_METRIC_REQUEST_BODY_BYTES, m->request_bytes);
	metric_add(metrics, EDGE_METRIC_RESPONSE_BODY_BYTES, x->response_bytes);
	metric_add(metrics, EDGE_METRIC_SPLICED_BYTES, m->piped_bytes);
	if (status == 101) /* a tunnel's duration is not a response time */
		metric_move(metrics, EDGE_METRIC_TUNNELS_OPEN, -1);
	else if (!x->is_check && !x->peer_serve)
		metric_observe_us(of_service, EDGE_METRIC_REQUEST_TIME, (uint64_t)duration_us);
	edge_metrics_ended(metrics, x->reason);
}
