/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue: derives the workers' rescue targets from cluster views, and their budget from the load.
 * An edge without rescue computes the routes too, because it may publish them for its region.
 */
#include "cluster/agent/edge_tls.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"
#include "edge/rescue/budget.h"

void control_rescue_init(struct control *control)
{
	buf_init(&control->rescue.heard, NOTE_MAX_BYTES);
}

void control_rescue_fini(struct control *control)
{
	buf_fini(&control->rescue.heard);
	chart_unref(control->rescue.chart);
}

/* ---- the budget ---- */

static void edge_weigh(const struct control *control, const struct edge_plan *plan)
{
	const struct view *view = control->daemon.view;
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	const struct budget_load load = {
		.load_rps = (uint32_t)control->requests_per_s,
		.capacity_rps = plan->edge->node.capacity.requests_per_second,
		.is_full = self && self->busy_permille >= BUDGET_WHOLE,
		.metric_permille = (uint32_t)(control->busy.shares[BUSY_METRIC] * BUDGET_WHOLE),
	};

	_Static_assert((int)REGION_SHARE_WHOLE == (int)BUDGET_WHOLE, "thousandths");
	budget_set_edge(plan->rescue.budget, load, region_share(view));
}

void control_rescue_weigh(struct control *control, const struct service_load *loads, size_t n)
{
	const struct edge_plan *plan = control->plan;

	if (!plan->rescue.budget)
		return;
	edge_weigh(control, plan);
	for (size_t i = 0; i < n; i++) {
		const struct budget_load load = {
			.load_rps = loads[i].requests_per_second,
			.capacity_rps = plan->edge->services[i].capacity.requests_per_second,
		};

		budget_set_service(plan->rescue.budget, i, load);
	}
}

int control_rescue_equip(struct control *control, struct edge_plan *plan)
{
	if (edge_conf_rescue_addr(plan->edge).len == 0)
		return 0;
	if (!control->daemon.cluster) {
		LOG_ERROR("rescue.no-cluster",
			  kv_str("do", "restart the edge, which started without `cluster`"));
		return err_new(-EINVAL);
	}
	int r = edge_tls_new(control->daemon.cluster, true, &plan->rescue.server);
	if (r == 0)
		r = edge_tls_new(control->daemon.cluster, false, &plan->rescue.client);
	if (r == 0)
		r = budget_new(plan->edge->n_services, &plan->rescue.budget);
	if (r == 0)
		edge_weigh(control, plan);
	return err_pass(r);
}

/* ---- the targets ---- */

/* If a worker cannot be sent the snapshot, it is rebuilt with the next view. */
static int chart_renew(struct control *control, struct span ways)
{
	struct control_rescue *rescue = &control->rescue;
	const struct chart_source source = {
		.ways = !ways.len && rescue->chart ? rescue->chart->source.ways : ways,
		.evicted = control->daemon.view->evicted,
		.is_drained = (control->drain_causes & ~(unsigned)DRAIN_TO_STOP) != 0,
	};

	if (rescue->chart && chart_is_of(rescue->chart, &source))
		return 0;
	struct chart *chart =
		chart_new(&source, &control->daemon.view->self, control->first->edge->node.region);
	int r = chart ? 0 : err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < control->daemon.n_workers; i++)
		r = worker_set_chart(control->daemon.workers[i], chart);
	chart_unref(r < 0 ? chart : rescue->chart);
	if (r == 0)
		rescue->chart = chart;
	return err_pass(r);
}

static bool any_ward_rescues(const struct view *view, const char *region)
{
	for (size_t i = 0; i < view->n_members; i++) {
		if (view->members[i].rescue_addr.len &&
		    strcmp(view->members[i].region, region) == 0)
			return true;
	}
	return false;
}

static int wards_tell(struct control *control, struct span ways)
{
	const struct view_member *self =
		view_member_by_id(control->daemon.view, &control->daemon.view->self);
	bool speaks = self && self->post == POST_SPEAKS &&
		      any_ward_rescues(control->daemon.view, self->region);
	bool spoke = control->rescue.speaks;

	control->rescue.speaks = speaks;
	if (!speaks && !spoke)
		return 0;
	return err_pass(
		cluster_report_note(control->daemon.cluster, NOTE_WAYS, speaks ? ways : SPAN_NONE));
}

void control_rescue_renew(struct control *control)
{
	struct buf ways;

	if (!control->daemon.cluster || !control->daemon.view)
		return;
	buf_init(&ways, NOTE_MAX_BYTES);
	int found = ways_find(control->daemon.view, &control->rescue.heard, &ways);
	int r = chart_renew(control, found < 0 ? SPAN_NONE : buf_span(&ways));
	if (r == 0)
		r = found < 0 ? found : wards_tell(control, buf_span(&ways));
	buf_fini(&ways);
	if (r < 0)
		LOG_WARN("rescue.ways", kv_err(r));
}

/* ---- /status ---- */

static json_t *targets_json(const struct chart *chart, const struct rescue_row *row)
{
	json_t *targets = json_array();

	for (size_t i = 0; row && i < row->n_targets; i++) {
		const struct rescue_target *target = &row->targets[i];
		const struct ways_region *region = chart_region(chart, target->region);

		json_array_append_new(
			targets, json_pack("{s:s, s:o, s:i}", "region", target->region, "room_rps",
					   target->room_rps == RESCUE_ANY_RPS
						   ? json_null()
						   : json_integer(target->room_rps),
					   "edges", region ? (int)region->n_edges : 0));
	}
	return targets;
}

json_t *control_rescue_json(const struct control *control)
{
	static const char *const counts[][3] = {
		{ "no_origin", "meridian_edge_rescued_total", "cause=\"no-origin\"" },
		{ "drained", "meridian_edge_rescued_total", "cause=\"drained\"" },
		{ "excess", "meridian_edge_rescued_total", "cause=\"excess\"" },
		{ "errors", "meridian_edge_rescued_total", "cause=\"errors\"" },
		{ "missed", "meridian_edge_rescue_missed_total" },
		{ "taken", "meridian_edge_rescue_taken_total" },
		{ "declined", "meridian_edge_rescue_declined_total" },
	};
	const struct edge_plan *plan = control->plan;
	const struct chart *chart = control->rescue.chart;

	if (!plan->rescue.budget)
		return json_null();
	json_t *services = json_array(), *requests = json_object();
	for (size_t i = 0; i < ARRAY_LEN(counts); i++)
		json_object_set_new(requests, counts[i][0],
				    json_integer(metric_read(counts[i][1], counts[i][2])));
	for (size_t i = 0; chart && i < plan->edge->n_services; i++) {
		const struct service_conf *service = &plan->edge->services[i];
		const struct rescue_row *row = chart_row(chart, service->name);

		if (service->rescue)
			json_array_append_new(
				services,
				json_pack("{s:s, s:b, s:i, s:o}", "name", service->name, "drained",
					  chart->source.is_drained || (row && row->is_drained),
					  "excess_permille",
					  (int)budget_excess(plan->rescue.budget, i), "targets",
					  targets_json(chart, row)));
	}
	return json_pack("{s:o, s:o}", "requests", requests, "services", services);
}
