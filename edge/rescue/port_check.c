/* SPDX-License-Identifier: Apache-2.0
 *
 * port_check: goes round robin through the edges by ID, which mixes the regions, and stays at one
 * that fails. The probe is half-open, so the other edge's process sees no connection.
 */
#include "edge/rescue/port_check.h"

#include <stdio.h>

#include "core/log/log.h"

static void on_rescue_port_result(int result, void *arg)
{
	struct rescue_port_check *check = arg;

	if (result == REACH_OK) {
		check->n_failures = 0;
		check->cursor++;
	} else if (result > 0 && ++check->n_failures == RESCUE_PORT_FAILURES) {
		LOG_WARN("rescue.unreachable", kv_addr("address", &check->addr),
			 kv_str("reason", reach_outcome_text(result)));
	}
}

void rescue_port_check_run(struct rescue_port_check *check, struct loop *loop,
			   const struct view *view, const struct rescue_routes *routes)
{
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	uint64_t nearest = UINT64_MAX;

	check->is_on_gossip_port = self && addr_eq(&self->rescue_addr, &self->gossip_addr);
	if (mono_before(loop_now(loop), check->next_at))
		return;
	check->next_at = mono_add_ms(loop_now(loop), RESCUE_PORT_INTERVAL_MS);
	tcp_probe_stop(&check->probe);
	check->addr.len = 0;
	for (size_t i = 0; routes && i < routes->n_regions; i++) {
		for (size_t k = 0; k < routes->regions[i].n_edges; k++) {
			const struct rescue_edge *edge = &routes->regions[i].edges[k];
			uint64_t distance = member_id_number(&edge->id) - check->cursor; /* wraps */

			if (distance > nearest)
				continue;
			nearest = distance;
			check->addr = edge->addr;
			snprintf(check->region, VIEW_NAME_MAX, "%s", routes->regions[i].name);
		}
	}
	check->cursor += nearest;
	if (nearest > 0) /* another edge, or none */
		check->n_failures = 0;
	if (check->addr.len)
		tcp_probe_start(&check->probe, loop, &check->addr, RESCUE_PORT_INTERVAL_MS * 3 / 4,
				on_rescue_port_result, check);
}

/* The texts name no edge, so that the reports of many edges become one line. */
static void report_rescue_ports(struct problem_list *list, void *arg)
{
	const struct rescue_port_check *check = arg;

	if (check->is_on_gossip_port)
		problem_add(list, PROBLEM_WARNING, "rescue",
			    "The rescue listener has the gossip port: change it, and restart");
	if (check->n_failures >= RESCUE_PORT_FAILURES)
		problem_add(list, PROBLEM_WARNING, "rescue",
			    "Rescue port %u is unreachable in region %s: open it for TCP between "
			    "all edges; see rescue.unreachable in the log",
			    addr_port(&check->addr), check->region);
}

void rescue_port_check_init(struct rescue_port_check *check)
{
	*check =
		(struct rescue_port_check){ .source.fn = report_rescue_ports, .source.arg = check };
	problem_source_add(&check->source);
}

void rescue_port_check_fini(struct rescue_port_check *check)
{
	problem_source_remove(&check->source);
	tcp_probe_stop(&check->probe);
}
