/* SPDX-License-Identifier: Apache-2.0
 *
 * capacity_signals: sums up the capacity, load and health that a region's edges report.
 */
#include "gtm/health/capacity_signals.h"

#include <math.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

static bool takes_clients(const struct view_member *edge)
{
	return member_is_live(edge->state) && !edge->draining;
}

bool signals_serves(const struct view_member *edge, const struct view_service *service)
{
	return takes_clients(edge) &&
	       (service->health == HEALTH_UP || service->health == HEALTH_DEGRADED);
}

/* Long-lived connections can fill an edge without requests; that counts as 1 request a second. */
static double idle_load_rps(const struct view_member *edge)
{
	return edge->load_rps == 0 && edge->busy_permille >= MIN_BUSY_PERMILLE ? 1 : 0;
}

/* The declared capacity, or less if another resource runs out first. */
static double edge_capacity_rps(const struct view_member *edge)
{
	double declared = edge->capacity_rps ? edge->capacity_rps : NO_LIMIT_RPS;

	if (edge->busy_permille < MIN_BUSY_PERMILLE)
		return declared;
	return fmin(declared,
		    (edge->load_rps + idle_load_rps(edge)) * 1000.0 / edge->busy_permille);
}

bool signals_same_limit(const struct view_member *a, const struct view_member *b)
{
	return MAX(a->busy_permille, b->busy_permille) < MIN_BUSY_PERMILLE ||
	       (a->busy_permille == b->busy_permille && a->load_rps == b->load_rps &&
		a->n_services == b->n_services);
}

static double edge_service_capacity_rps(const struct view_member *edge,
					const struct view_service *service)
{
	double rps = MIN(edge_capacity_rps(edge),
			 service->capacity_rps ? service->capacity_rps : NO_LIMIT_RPS);
	double share_pct = edge->is_indirect ? DEGRADED_SHARE_PCT : service->share_pct;

	return service->health == HEALTH_DEGRADED && rps < NO_LIMIT_RPS
		       ? rps * fmin(1, share_pct / FULL_SHARE_PCT)
		       : rps;
}

struct capacities {
	double limited_rps, limited_weight; /* of the edges that have a limit */
	double other_load_rps, other_weight;
};

static void add_capacity(struct capacities *sum, uint32_t weight, struct usage its)
{
	if (its.capacity_rps < NO_LIMIT_RPS) {
		sum->limited_rps += its.capacity_rps;
		sum->limited_weight += weight;
	} else {
		sum->other_load_rps += its.load_rps;
		sum->other_weight += weight;
	}
}

/* Clients are distributed by weight, so an edge without a limit cannot relieve those that have one.
 * It gets their capacity for its weight. Unless one of them has set a capacity, it never counts as
 * busy. */
static double total_capacity_rps(const struct capacities *sum, const struct edge_set *edge_set)
{
	if (sum->limited_weight <= 0)
		return sum->other_weight > 0 ? NO_LIMIT_RPS : 0;
	return sum->limited_rps +
	       fmax(sum->limited_rps * sum->other_weight / sum->limited_weight,
		    edge_set->least_rps ? 0 : sum->other_load_rps * 1000 / MIN_BUSY_PERMILLE);
}

static size_t count_static(const struct steer_region_conf *region, const struct unreachable *failed,
			   const char *service)
{
	size_t n = 0;

	for (size_t i = 0; i < region->n_static_addresses; i++)
		n += !unreachable_has(failed, &region->static_addresses[i], service);
	return n;
}

static bool edge_has_own_address(const struct view_member *edge,
				 const struct steer_region_conf *region)
{
	for (size_t i = 0; i < edge->n_addresses; i++) {
		if (prefixes_have(region->addresses, region->n_addresses, &edge->addresses[i]))
			return true;
	}
	return false;
}

/* An edge without an address of its own gets its clients through the static addresses. */
static bool edge_is_reachable(const struct view_member *edge,
			      const struct steer_region_conf *region,
			      const struct unreachable *failed, const char *service)
{
	bool has_address = false;

	if (!failed || failed->n_left_out == 0)
		return true;
	for (size_t i = 0; i < edge->n_addresses; i++) {
		if (!prefixes_have(region->addresses, region->n_addresses, &edge->addresses[i]))
			continue;
		if (!unreachable_has(failed, &edge->addresses[i], service))
			return true;
		has_address = true;
	}
	return !has_address &&
	       (!region->n_static_addresses || count_static(region, failed, service) > 0);
}

/* `service` is NULL if the edge lacks it. */
static void note_service_state(struct edge_health *health, const struct view_member *edge,
			       const struct view_service *service)
{
	health->any_starts |= service ? service->health == HEALTH_UNKNOWN : !edge->n_services;
	health->any_fails |= service && service->health == HEALTH_DOWN;
	health->any_stale |= service && service->is_stale;
	health->any_withdrawn |= service && service->health == HEALTH_DOWN && !service->is_stale &&
				 !edge->is_indirect &&
				 service->share_pct >= SHARE_OF_CERTIFICATE_FAULT;
}

struct edge_health signals_of_edges(const struct edge_set *edge_set, const char *service_name,
				    const struct steer_region_conf *region,
				    const struct unreachable *failed)
{
	struct edge_health health = { 0 };
	struct capacities sum = { 0 };
	uint64_t live = 0, healthy = 0, working = 0;
	const struct view_service *service = NULL;

	for (size_t i = 0; i < edge_set->n; i++) {
		const struct view_member *edge = edge_set->edges[i];

		edge_set_prefetch(edge_set, i);
		if (i == 0 || !signals_share_services(edge, edge_set->edges[i - 1]))
			service = view_service_by_name(edge, service_name);
		if (takes_clients(edge))
			note_service_state(&health, edge, service);
		if (!service)
			continue;
		health.known = true;
		health.bypasses_static |= region->n_static_addresses && takes_clients(edge) &&
					  edge_has_own_address(edge, region);
		if (member_is_live(edge->state))
			health.usage.load_rps += view_service_load(edge, service) +
						 idle_load_rps(edge) / (double)edge->n_services;
		if (member_is_live(edge->state) && edge->draining)
			health.n_draining++;
		if (!takes_clients(edge))
			continue;
		health.n_live++;
		uint32_t weight = signals_weight(edge, edge_set->least_rps);
		live += weight;
		if (!signals_serves(edge, service))
			continue;
		healthy += weight;
		if (!edge_is_reachable(edge, region, failed, service_name))
			continue;
		health.n_works++;
		working += weight;
		add_capacity(&sum, weight,
			     (struct usage){ view_service_load(edge, service),
					     edge_service_capacity_rps(edge, service) });
	}
	health.share_pct = (uint8_t)(live ? working * 100 / live : 0);
	health.unreachable_pct = (uint8_t)(live ? healthy * 100 / live - health.share_pct : 0);
	health.usage.capacity_rps = total_capacity_rps(&sum, edge_set);
	return health;
}

struct usage signals_usage(const struct edge_set *edge_set, const struct steer_region_conf *region,
			   const struct unreachable *failed)
{
	struct capacities sum = { 0 };
	double load_rps = 0;

	for (size_t i = 0; i < edge_set->n; i++) {
		const struct view_member *edge = edge_set->edges[i];

		edge_set_prefetch(edge_set, i);
		if (member_is_live(edge->state))
			load_rps += edge->load_rps + idle_load_rps(edge);
		if (takes_clients(edge) && edge_is_reachable(edge, region, failed, NULL))
			add_capacity(&sum, signals_weight(edge, edge_set->least_rps),
				     (struct usage){ edge->load_rps, edge_capacity_rps(edge) });
	}
	return (struct usage){ load_rps, total_capacity_rps(&sum, edge_set) };
}
