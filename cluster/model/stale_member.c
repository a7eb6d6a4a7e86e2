/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_member: detects a stalled control thread and marks its services down. Edges that stall
 * together neither notice it nor recover at the same instant. REPORT_LATE covers both gaps: a late
 * edge keeps its clients, but does not count as a replacement for a stale one.
 */
#include "cluster/model/stale_member.h"

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

static bool service_is_working(const struct view_service *service)
{
	return service->health == HEALTH_UP || service->health == HEALTH_DEGRADED;
}

/* ---- this member ---- */

static bool is_marked_down_as_stale(const struct view_member *self)
{
	bool any = false;

	for (size_t i = 0; self && i < self->n_services; i++) {
		if (service_is_working(&self->services[i]))
			return false;
		any |= self->services[i].is_stale;
	}
	return any;
}

void stale_watch_step(struct stale_watch *watch, bool is_answered, const struct view_member *self)
{
	watch->n_missed = is_answered ? 0 : MIN(watch->n_missed + 1, (unsigned)STALE_AFTER);
	watch->n_answered = is_answered ? MIN(watch->n_answered + 1, (unsigned)STALE_AFTER) : 0;
	if (watch->n_missed == STALE_AFTER)
		watch->staleness = is_marked_down_as_stale(self) ? REPORT_WITHDRAWN : REPORT_STALE;
	else if (watch->n_answered == STALE_AFTER)
		watch->staleness = REPORT_FRESH;
	else if (watch->n_missed >= STALE_LATE_AFTER || watch->staleness != REPORT_FRESH)
		watch->staleness = REPORT_LATE;
}

/* ---- views ---- */

static bool edge_takes_clients(const struct view_member *member)
{
	return (member->roles & ROLE_EDGE) && member_is_known_live(member) && !member->draining;
}

static bool has_fresh_replacement(const struct view *view, const char *name)
{
	uint64_t tried_hash = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];

		if (!edge_takes_clients(edge) || edge->staleness != REPORT_FRESH ||
		    (tried_hash && edge->services_hash == tried_hash))
			continue;
		const struct view_service *service = view_service_by_name(edge, name);
		if (service && service_is_working(service))
			return true;
		tried_hash = edge->services_hash;
	}
	return false;
}

static void mark_stale_services(struct view *view)
{
	size_t n_edges = 0, n_fresh = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		bool counts = edge_takes_clients(&view->members[i]);

		n_edges += counts;
		n_fresh += counts && view->members[i].staleness == REPORT_FRESH;
	}
	for (size_t i = 0; n_fresh * MAX_EDGES_PER_FRESH >= n_edges && i < view->n_members; i++) {
		struct view_member *edge = &view->members[i];

		if (!member_is_stale(edge) || !view_own_services(view, edge))
			continue;
		for (size_t k = 0; k < edge->n_services; k++) {
			struct view_service *at = &edge->services[k];

			if (service_is_working(at) && has_fresh_replacement(view, at->name)) {
				at->health = HEALTH_DOWN;
				at->is_stale = true;
			}
		}
	}
}

bool stale_apply(struct view *view)
{
	bool any = false;

	for (size_t i = 0; i < view->n_members; i++) {
		struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (member->staleness < REPORT_STALE)
			continue;
		member->details_id = 0;
		if (member->staleness == REPORT_WITHDRAWN)
			member->draining = false; /* only set for release 0.1.0 */
		if (!member_is_stale(member))
			continue;
		any = true;
		member->records[RECORD_PROBE_RESULTS] = SPAN_NONE;
		if (member->roles & ROLE_EDGE)
			member->records[RECORD_REACH] = SPAN_NONE;
		member->records[RECORD_RESCUE_TARGETS] = SPAN_NONE;
		member->records[RECORD_RESCUE_ROUTES] = SPAN_NONE;
	}
	if (any)
		mark_stale_services(view);
	return any;
}
