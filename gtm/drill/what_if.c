/* SPDX-License-Identifier: Apache-2.0
 *
 * what_if: see the header. An edge that is lost is supposed to drain: for steering that comes to
 * the same, and its load, which has to go somewhere, is still counted.
 */
#include "gtm/drill/what_if.h"

#include "core/base/obj.h"

bool suppose_hits(const struct supposition *supposition, const struct view_member *member)
{
	const char *service = supposition->order.dose.service;
	bool is_edge = member->roles & ROLE_EDGE;

	if (!member_is_known_live(member) ||
	    (is_edge && service[0] && !view_service_by_name(member, service)))
		return false;
	if (supposition->members)
		return names_have(supposition->members, span_str(member->name));
	return is_edge && (!supposition->regions ||
			   names_have(supposition->regions, span_str(member->region)));
}

/* A partition isolates the targets only if no member can relay gossip between its sides. */
static bool isolates(const struct supposition *supposition, const struct view *view)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_known_live(member) && !suppose_hits(supposition, member) &&
		    !names_have(supposition->order.cut.regions, span_str(member->region)))
			return false;
	}
	return true;
}

/* A region summary has no origin counts; 100 origins are assumed then. */
static void fail_origins(struct view_service *service, const struct fault_dose *dose)
{
	size_t n = service->n_origins ? service->n_origins : 100;
	size_t n_up = service->n_origins ? service->n_origins_up : n;

	n_up -= MIN(n_up, fault_dose_n_failing(dose, n));
	service->share_pct = (uint16_t)(100 * n_up / n);
	if (service->health != HEALTH_DOWN)
		service->health = n_up ? HEALTH_DEGRADED : HEALTH_DOWN;
}

static bool give_dose(struct view *view, struct view_member *edge, const struct fault_dose *dose)
{
	struct view_service *services = view_services(view, edge->n_services);

	for (size_t i = 0; services && i < edge->n_services; i++) {
		struct view_service *service = &services[i];

		*service = edge->services[i];
		if (!fault_dose_is_for(dose, service->name))
			continue;
		if (dose->origins_pct)
			fail_origins(service, dose);
		service->capacity_rps = fault_dose_capacity_rps(
			dose, service->capacity_rps ? service->capacity_rps : edge->capacity_rps);
	}
	edge->services = services;
	if (!dose->service[0])
		edge->capacity_rps = fault_dose_capacity_rps(dose, edge->capacity_rps);
	return services;
}

struct view *suppose_view(const struct supposition *supposition, const struct view *view)
{
	const struct fault_order *order = &supposition->order;
	bool is_isolated = order->kind == FAULT_PARTITION && isolates(supposition, view);
	struct view *after = view_new(view->n_members);

	if (!after)
		return NULL;
	after->self = view->self;
	after->is_deaf = view->is_deaf;
	for (size_t i = 0; after && i < view->n_members; i++) {
		struct view_member *member = &after->members[i];

		*member = view->members[i];
		if (!suppose_hits(supposition, member))
			continue;
		if (order->kind == FAULT_PARTITION)
			member->state = is_isolated ? MEMBER_DEAD : member->state;
		else if (!fault_kind_has_dose(order->kind))
			member->draining = true;
		else if (!give_dose(after, member, &order->dose))
			view_unref(TAKE(after));
	}
	return after;
}
