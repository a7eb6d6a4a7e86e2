/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_in: TLS identifies the forwarding edge, and Meridian-Rescue the original client.
 */
#include "edge/exchange/rescue/rescue_in.h"

#include "core/base/error.h"
#include "edge/http/edge_metrics.h"
#include "edge/rescue/targets.h"

/* Removes and parses the header. Returns NULL if it is missing, invalid or repeated (a second hop).
 */
static const struct marker *marker_take(struct exchange *x)
{
	const struct http_field *field = http_head_find(x->request, HTTP_NAME_MERIDIAN_RESCUE);
	struct marker *marker = arena_take(x->arena, sizeof(*marker));
	uint16_t n_fields = x->request->n_fields;
	bool is_read = field && marker && marker_read(field->value, x->arena, marker);

	http_head_remove(x->request, HTTP_NAME_MERIDIAN_RESCUE);
	return is_read && x->request->n_fields + 1 == n_fields ? marker : NULL;
}

static void client_take(struct exchange *x)
{
	x->conn = &x->marker->conn.info;
	x->client = x->marker->client;
	if (!x->world->forward->client.request_id)
		x->client.id = SPAN_NONE;
	x->request->scheme = conn_is_tls(x->conn) ? SPAN_LIT("https") : SPAN_LIT("http");
	if (x->request->upgrade.len) /* a tunnel's handshake depends on this hop's version */
		return;
	x->request->version_major = x->marker->version_major;
	x->request->version_minor = x->marker->version_minor;
}

enum close_reason guest_arrive(struct exchange *x)
{
	struct havens *havens = x->world->havens;

	x->client.addr = conn_from(x->conn);
	if (!havens)
		return REASON_RESCUE_DECLINED;
	if (havens_believe(havens, x->guest) && x->request->method != HTTP_METHOD_CONNECT)
		x->marker = marker_take(x);
	if (!x->marker)
		return REASON_RESCUE_UNTRUSTED;
	client_take(x);
	x->service = service_find(x->world->services, x->request->host);
	bool is_taken = x->service && x->service->conf->rescue &&
			span_eq(span_str(x->service->conf->name), x->marker->service) &&
			havens_take(havens, exchange_service_at(x));
	return is_taken ? REASON_DONE : REASON_RESCUE_DECLINED;
}

/* Declining means that the request is safe to repeat, and that another edge may do better. */
static bool is_declined(const struct exchange *x)
{
	return !x->marker || x->reason == REASON_RESCUE_DECLINED || x->reason == REASON_NO_ROUTE ||
	       x->reason == REASON_OVERLOADED || retry_was_unsent(x->reason);
}

int guest_head_finish(const struct exchange *x, struct http_head *head)
{
	if (!x->guest)
		return 0;
	http_head_remove(head, HTTP_NAME_MERIDIAN_RESCUE); /* an origin must not cause a retry */
	if (!is_declined(x))
		return 0;
	return err_pass(
		http_head_add(head, HTTP_NAME_MERIDIAN_RESCUE, span_str(reason_word(x->reason))));
}

void guest_count(const struct exchange *x)
{
	if (x->guest)
		metric_add(x->env->metrics,
			   is_declined(x) ? EDGE_METRIC_RESCUE_DECLINED : EDGE_METRIC_RESCUE_TAKEN,
			   1);
}

void rescue_in_describe(const struct exchange *x, struct facts *facts)
{
	if (!x->guest)
		return;
	facts->rescue = "from";
	facts->rescue_with = x->guest->name;
	if (x->marker && !facts->identity) /* this edge's guards take precedence */
		facts->identity = &x->marker->identity;
}
