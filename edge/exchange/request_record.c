/* SPDX-License-Identifier: Apache-2.0
 *
 * request_record: this runs for every request, so a plain cache hit takes a short path.
 */
#include "edge/exchange/request_record.h"

#include "daemon/requests/recorder.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/http/grpc_status.h"

/* A request counts as slow by the wait for its response head, so a long download does not. */
static enum request_class request_class_of(const struct exchange *x,
					   const struct http_head *response, int64_t duration_us)
{
	unsigned status = response ? response->status : 0;

	if (status >= 500 || x->grpc_failed || reason_status(x->reason) >= 500 ||
	    (x->is_head_only && status == 200 && grpc_effective_status(response) >= 500))
		return REQUEST_FAILED;
	if (!status)
		return duration_us >= RECORDER_SLOW_US && !x->is_local ? REQUEST_FAILED
								       : REQUEST_REFUSED;
	if (x->first_byte_us >= RECORDER_SLOW_US)
		return REQUEST_SLOW;
	return status >= 400 || (x->is_local && x->reason != REASON_DONE) ? REQUEST_REFUSED
									  : REQUEST_SERVED;
}

static uint8_t *request_record_details(const struct exchange *x, struct request_record *record,
				       uint8_t *at)
{
	struct request_info info;

	exchange_info(x, &info);
	record->flags =
		(x->from_edge ? REQUEST_FROM_EDGE : 0) | (x->peer_serve ? REQUEST_IS_FILL : 0) |
		(x->is_rescued_out || (x->lookup && x->lookup->peer_name) ? REQUEST_TO_EDGE : 0);
	record->n_tries = (uint8_t)MIN(info.n_tries, (uint32_t)UINT8_MAX);
	record->reason = x->reason == REASON_DONE ? NULL : reason_name(x->reason);
	record->cache = info.cache;
	record->method = NULL;
	at = recorder_put(at, RECORDED_METHOD, x->request->method_text);
	if (info.origin)
		at = recorder_put(at, RECORDED_ORIGIN,
				  span_of(&info.origin->any, info.origin->len));
	at = recorder_put(at, RECORDED_POOL, span_str(info.pool));
	at = recorder_put(at, RECORDED_GUARD, span_str(info.guard));
	if (info.rescue && !x->peer_serve) {
		at = recorder_put(at, RECORDED_RESCUE, span_str(info.rescue));
		at = recorder_put(at, RECORDED_RESCUE_WITH, span_str(info.rescue_with));
	}
	return recorder_put(at, RECORDED_CACHE_PEER, span_str(info.cache_peer));
}

/* An unidentified request, or one that began before a reload, may be of a service that is not
 * recorded. */
static bool request_is_recorded(const struct exchange *x)
{
	const struct worker_config *config = x->ctx->config;

	if (exchange_is_probe(x) || !x->ctx->recorder)
		return false;
	return !config->unrecorded || (x->service && x->service->conf->record_requests &&
				       x->config->unrecorded == config->unrecorded);
}

void request_record_add(const struct exchange *x, const struct http_head *response,
			int64_t duration_us)
{
	if (!request_is_recorded(x))
		return;
	const struct http_head *request = x->request;
	const struct addr *client = x->client.addr ?: conn_info_remote_addr(x->conn);
	unsigned status = response ? response->status : 0;
	bool is_plain = x->lookup && x->lookup->outcome == LOOKUP_HIT && status - 200 < 200 &&
			request->method == HTTP_METHOD_GET && x->reason == REASON_DONE &&
			!x->from_edge && !x->guards;
	struct record_ring *ring =
		&x->ctx->recorder->rings[is_plain ? REQUEST_SERVED
						  : request_class_of(x, response, duration_us)];
	struct request_record *record = record_ring_reserve(ring);

	*record = (struct request_record){ .status = (uint16_t)status,
					   .ended_at = mono_add_us(x->began_at, duration_us),
					   .duration_us = duration_us,
					   .first_byte_us = x->first_byte_us,
					   .bytes = x->response_bytes,
					   .method = "GET",
					   .cache = "hit",
					   .client = client->v6 };
	if (x->ctx->config->truncates_clients)
		record->client = addr_network(client).v6;
	uint8_t *at = recorder_put(record->fields, RECORDED_ID, x->client.id);
	at = recorder_put(at, RECORDED_HOST, request->host);
	at = recorder_put(at, RECORDED_PATH, request->path);
	at = recorder_put(at, RECORDED_QUERY, request->query);
	if (x->service)
		at = recorder_put(at, RECORDED_SERVICE, span_str(x->service->conf->name));
	if (x->route) {
		record->route_number = (uint16_t)(x->route->conf - x->service->conf->routes + 1);
		at = recorder_put(at, RECORDED_ROUTE,
				  x->route->regex ? span_str(x->route->conf->path.regex)
						  : x->route->path);
	}
	recorder_commit(ring, is_plain ? at : request_record_details(x, record, at));
}
