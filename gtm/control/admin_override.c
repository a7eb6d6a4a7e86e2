/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_override: the admin route /override, with which an operator sets a region up, down or
 * drained, whatever its health. Functions that return a string return an error message, or NULL.
 */
#include "gtm/control/control_priv.h"

#include "core/base/error.h"
#include "core/log/log.h"

enum { USUAL_RAMP_S = 60 };

/* A missing parameter gives "". */
static bool read_text(const struct admin_request *request, const char *key, char *ret_text,
		      size_t size)
{
	const char *text = admin_query(request, key);

	return door_read_text(door_lend(span_str(text ? text : "")), ret_text, size);
}

/* A missing parameter leaves *seconds unchanged. */
static bool read_seconds(const struct admin_request *request, const char *key, int64_t least_s,
			 uint32_t *seconds)
{
	const char *text = admin_query(request, key);
	int64_t ms;

	if (!text)
		return true;
	if (!conf_parse_duration_ms(span_str(text), &ms) || ms < least_s * MS_PER_S ||
	    ms > ORDER_MAX_S * MS_PER_S)
		return false;
	*seconds = (uint32_t)(ms / MS_PER_S);
	return true;
}

static const char *read_what(const struct admin_request *request, struct order *order)
{
	const char *kind = admin_query(request, "kind"), *share = admin_query(request, "share");
	uint64_t share_pct = 100;

	while (kind && order->kind < N_ORDER_KINDS &&
	       strcmp(kind, order_kind_name(order->kind)) != 0)
		order->kind++;
	if (!kind || order->kind == N_ORDER_KINDS)
		return "expected up, down, drain or clear";
	if (share && (order->kind != ORDER_DRAIN ||
		      !span_to_u64(span_str(share), 100, &share_pct) || share_pct == 0))
		return "share: expected the percentage of clients to move, 1 to 100; only drain "
		       "takes it";
	order->to_permille = ALL_PERMILLE;
	if (order->kind == ORDER_DOWN || order->kind == ORDER_DRAIN)
		order->to_permille -= 10 * (uint32_t)share_pct;
	if (!read_seconds(request, "for", 1, &order->lasts_s))
		return "for: expected a duration with a unit, such as 30m, from 1s to 366d";
	if (!read_seconds(request, "ramp", 0, &order->ramp_s))
		return "ramp: expected a duration with a unit, such as 60s, from 0s to 366d";
	if (!read_text(request, "reason", order->reason, sizeof(order->reason)))
		return "reason: expected at most 95 plain ASCII characters";
	return NULL;
}

/* An override can be cleared even if its region or service is no longer configured. */
static const char *read_whom(const struct admin_request *request, const struct control *control,
			     struct order *order)
{
	const struct steer_conf *conf = &control->plan->steering.conf;
	bool is_text = read_text(request, "region", order->region, sizeof(order->region)) &&
		       read_text(request, "service", order->service, sizeof(order->service));

	if (!is_text)
		return "invalid region or service name";
	if (order->kind == ORDER_CLEAR && orders_name(pilot_orders(control->pilot), order))
		return NULL;
	if (ground_region(conf->ground, span_str(order->region)) == NO_REGION)
		return "there is no such region in this GTM's `regions`";
	if (order->service[0] && steer_conf_service(conf, order->service) == conf->n_services)
		return "no such service: it must be the `service` of a steered name on this GTM";
	return NULL;
}

static const char *give(const struct admin_request *request, struct control *control)
{
	struct order order = { .ramp_s = USUAL_RAMP_S };
	const char *wrong = read_what(request, &order);

	wrong = wrong ? wrong : read_whom(request, control, &order);
	if (wrong)
		return wrong;
	if (orders_give(pilot_orders(control->pilot), &order, control_moment(control)) < 0)
		return "too many overrides are in force: clear one first";
	LOG_INFO("steer.override", kv_str("region", order.region), kv_str("service", order.service),
		 kv_str("kind", order_kind_name(order.kind)),
		 kv_uint("keeps_pct", order.to_permille / 10), kv_uint("for_s", order.lasts_s),
		 kv_str("reason", order.reason));
	control_steer(control);
	return NULL;
}

static void on_override(struct admin_request *request, void *arg)
{
	struct control *control = arg;
	const char *wrong = request->method == ADMIN_POST ? give(request, control) : NULL;

	if (wrong) {
		admin_fail(request, 400, wrong);
		return;
	}
	CLEANUP(json_drop)
	json_t *root = json_pack(
		"{s:o}", "overrides",
		orders_to_json(pilot_orders(control->pilot), control_moment(control).now));
	admin_say(request, TAKE(root));
}

int override_page(struct admin *admin, struct control *control)
{
	return err_pass(admin_page(
		admin, "/override", ADMIN_GET | ADMIN_POST, on_override, control,
		"lists the operator overrides of regions; to set one, POST "
		"?region=&kind=up|down|drain|clear[&service=&share=&for=&ramp=&reason=]"));
}
