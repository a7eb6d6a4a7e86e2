/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_member: detects a stalled control thread and marks its services down. Edges that stall
 * together neither notice it nor recover at the same instant. REPORT_LATE covers both gaps: a late
 * edge keeps its clients, but does not count as a replacement for a stale one.
 */
#include "cluster/model/stale_member.h"

#include "cluster/model/thresholds.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

static bool service_is_working(const struct view_service *service)
{
	return service->health == HEALTH_UP || service->health == HEALTH_DEGRADED;
}

/* ---- this member ---- */

void stale_watch_step(struct stale_watch *watch, bool is_answered)
{
	watch->n_missed = is_answered ? 0 : MIN(watch->n_missed + 1, (unsigned)STALE_AFTER);
	watch->n_answered = is_answered ? MIN(watch->n_answered + 1, (unsigned)STALE_AFTER) : 0;
	if (watch->n_missed == STALE_AFTER)
		watch->staleness = REPORT_STALE;
	else if (watch->n_answered == STALE_AFTER)
		watch->staleness = REPORT_FRESH;
	else if (watch->n_missed >= STALE_LATE_AFTER || watch->staleness != REPORT_FRESH)
		watch->staleness = REPORT_LATE;
}

/* ---- views ---- */

/* The edges at which one service works. */
struct service_freshness {
	UT_hash_handle hh;
	size_t n_edges, n_fresh;
};

static bool edge_takes_clients(const struct view_member *member)
{
	return member_is_known_live(member) && !member->draining;
}

static struct service_freshness *freshness_find(struct service_freshness *table,
						const char *service)
{
	struct service_freshness *freshness;

	TABLE_FIND(table, span_str(service), freshness);
	return freshness;
}

/* NULL: out of memory. */
static struct service_freshness *freshness_get(struct service_freshness **table,
					       const char *service)
{
	struct service_freshness *freshness = freshness_find(*table, service);

	if (freshness)
		return freshness;
	freshness = calloc(1, sizeof(*freshness));
	if (freshness && !TABLE_ADD(*table, span_str(service), freshness))
		free(TAKE(freshness));
	return freshness;
}

/* Consecutive edges with equal service reports, which are counted together. */
struct edge_run {
	const struct view_member *first;
	size_t n_edges, n_fresh;
};

static void count_fresh_services(struct service_freshness **table, const struct edge_run *run)
{
	for (size_t i = 0; run->first && i < run->first->n_services; i++) {
		const struct view_service *service = &run->first->services[i];
		struct service_freshness *freshness =
			service_is_working(service) ? freshness_get(table, service->name) : NULL;

		if (!freshness)
			continue;
		freshness->n_edges += run->n_edges;
		freshness->n_fresh += run->n_fresh;
	}
}

static void count_fresh_edges(struct service_freshness **table, const struct view *view)
{
	struct edge_run run = { 0 };

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];

		if (!edge_takes_clients(edge))
			continue;
		if (!run.first || !edge->services_hash ||
		    edge->services_hash != run.first->services_hash) {
			count_fresh_services(table, &run);
			run = (struct edge_run){ .first = edge };
		}
		run.n_edges++;
		run.n_fresh += edge->staleness == REPORT_FRESH;
	}
	count_fresh_services(table, &run);
}

static void mark_stale_services(struct service_freshness *table, struct view_member *edge)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		struct view_service *service = &edge->services[i];
		const struct service_freshness *freshness = freshness_find(table, service->name);

		if (!freshness || !service_is_working(service) ||
		    freshness->n_fresh * MAX_EDGES_PER_FRESH < freshness->n_edges)
			continue;
		service->health = HEALTH_DOWN;
		service->is_stale = true;
	}
}

static void mark_all_stale_services(struct view *view)
{
	struct service_freshness *table = NULL, *freshness, *next;

	count_fresh_edges(&table, view);
	for (size_t i = 0; i < view->n_members; i++) {
		if (member_is_stale(&view->members[i]) &&
		    view_own_services(view, &view->members[i]))
			mark_stale_services(table, &view->members[i]);
	}
	TABLE_FOREACH (table, freshness, next) {
		TABLE_DELETE(table, freshness);
		free(freshness);
	}
}

bool stale_apply(struct view *view)
{
	bool any = false;

	for (size_t i = 0; i < view->n_members; i++) {
		struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (!member_is_stale(member))
			continue;
		member->details_id = 0;
		any = true;
		if (member->roles & ROLE_EDGE)
			member->records[RECORD_REACH] = SPAN_NONE;
		member->records[RECORD_RESCUE_TARGETS] = SPAN_NONE;
		member->records[RECORD_RESCUE_ROUTES] = SPAN_NONE;
	}
	if (any)
		mark_all_stale_services(view);
	return any;
}
