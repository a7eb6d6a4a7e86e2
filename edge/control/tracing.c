/* SPDX-License-Identifier: Apache-2.0
 *
 * tracing: starts the span exporter when a configuration first names a collector. It then stays.
 */
#include "core/base/error.h"
#include "edge/control/control_priv.h"
#include "edge/trace/exporter.h"

int control_traces_equip(struct control *control, struct edge_plan *plan)
{
	const struct node_conf *node = &control->first->edge->node;

	plan->tracer.conf = &plan->edge->tracing;
	if (!plan->edge->tracing.endpoint)
		return 0;
	int r = control->exporter
			? 0
			: trace_exporter_new(node->name, node->region, &control->exporter);
	if (r == 0)
		plan->tracer.ring = trace_exporter_ring(control->exporter);
	return err_pass(r);
}

void control_traces_taken(struct control *control)
{
	struct edge_plan *plan = control->plan;

	if (!control->exporter)
		return;
	int r = trace_exporter_aim(control->exporter, &plan->edge->tracing, &plan->snapshot);
	if (r < 0)
		LOG_ERROR("tracing.kept", kv_err(r), kv_str("do", "reload again"));
}
