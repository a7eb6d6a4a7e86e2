/* SPDX-License-Identifier: Apache-2.0
 *
 * health_signals: sums up the edges' health, load and capacity, and counts the probe results.
 */
#include "gtm/policy/health_signals.h"

#include <math.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	FULL_SHARE_PCT = 72,     /* of its origins, with which an edge keeps its full capacity */
	DEGRADED_SHARE_PCT = 50, /* assumed if a region summary reports only "degraded" */
	TELLING_PERMILLE = 400,  /* an edge may be less busy than this without any request */
};

/* ---- edge reports ---- */

static bool takes_clients(const struct view_member *edge)
{
	return member_is_live(edge->state) && !edge->draining;
}

bool signs_serves(const struct view_member *edge, const struct view_service *service)
{
	return takes_clients(edge) &&
	       (service->health == HEALTH_UP || service->health == HEALTH_DEGRADED);
}

/* Long-lived connections can fill an edge without requests; that counts as 1 request a second. */
static double unasked_rps(const struct view_member *edge)
{
	return edge->load_rps == 0 && edge->busy_permille >= TELLING_PERMILLE ? 1 : 0;
}

/* The declared capacity, or less if another resource runs out first. */
static double capacity_rps(const struct view_member *edge)
{
	double said = edge->capacity_rps ? edge->capacity_rps : NO_LIMIT_RPS;

	if (edge->busy_permille < TELLING_PERMILLE)
		return said;
	return fmin(said, (edge->load_rps + unasked_rps(edge)) * 1000.0 / edge->busy_permille);
}

static double service_capacity_rps(const struct view_member *edge,
				   const struct view_service *service)
{
	double rps = fmin(capacity_rps(edge),
			  service->capacity_rps ? service->capacity_rps : NO_LIMIT_RPS);
	double share_pct = edge->is_told ? DEGRADED_SHARE_PCT : service->share_pct;

	return service->health == HEALTH_DEGRADED && rps < NO_LIMIT_RPS
		       ? rps * fmin(1, share_pct / FULL_SHARE_PCT)
		       : rps;
}

struct capacities {
	double limited_rps, limited_weight; /* of the edges that have a limit */
	double other_load_rps, other_weight;
};

static void add_capacity(struct capacities *sum, const struct view_member *edge, struct usage its)
{
	if (its.capacity_rps < NO_LIMIT_RPS) {
		sum->limited_rps += its.capacity_rps;
		sum->limited_weight += signs_weight(edge);
	} else {
		sum->other_load_rps += its.load_rps;
		sum->other_weight += signs_weight(edge);
	}
}

/* Clients are distributed by weight, so an edge without a limit cannot relieve those that have one.
 * It gets their capacity for its weight, but never counts as busy. */
static double total_rps(const struct capacities *sum)
{
	if (sum->limited_weight <= 0)
		return sum->other_weight > 0 ? NO_LIMIT_RPS : 0;
	return sum->limited_rps + fmax(sum->limited_rps * sum->other_weight / sum->limited_weight,
				       sum->other_load_rps * 1000 / TELLING_PERMILLE);
}

static size_t count_static(const struct steer_region_conf *region,
			   const struct unreachable *unreachable, const char *service)
{
	size_t n = 0;

	for (size_t i = 0; i < region->n_static_addresses; i++)
		n += !unreachable_has(unreachable, &region->static_addresses[i], service);
	return n;
}

/* An edge without an address of its own gets its clients through the static addresses. */
static bool is_reachable(const struct view_member *edge, const struct steer_region_conf *region,
			 const struct unreachable *unreachable, const char *service)
{
	bool has_address = false;

	if (!unreachable || unreachable->n_left_out == 0)
		return true;
	for (size_t i = 0; i < edge->n_addresses; i++) {
		if (!prefixes_have(region->addresses, region->n_addresses, &edge->addresses[i]))
			continue;
		if (!unreachable_has(unreachable, &edge->addresses[i], service))
			return true;
		has_address = true;
	}
	return !has_address &&
	       (!region->n_static_addresses || count_static(region, unreachable, service) > 0);
}

struct inside signs_inside(const struct crew *crew, const char *service_name,
			   const struct steer_region_conf *region,
			   const struct unreachable *unreachable)
{
	struct inside inside = { .n_static = count_static(region, unreachable, service_name) };
	struct capacities sum = { 0 };
	uint64_t live = 0, healthy = 0, working = 0;

	for (size_t i = 0; i < crew->n; i++) {
		const struct view_member *edge = crew->edges[i];
		const struct view_service *service = view_service_by_name(edge, service_name);

		if (takes_clients(edge)) {
			inside.any_starts |=
				service ? service->health == HEALTH_UNKNOWN : !edge->n_services;
			inside.any_fails |= service && service->health == HEALTH_DOWN;
			inside.any_stale |= service && service->is_stale;
		}
		if (!service)
			continue;
		inside.known = true;
		if (member_is_live(edge->state))
			inside.usage.load_rps +=
				service->load_rps + unasked_rps(edge) / (double)edge->n_services;
		if (member_is_live(edge->state) && edge->draining)
			inside.n_resting++;
		if (!takes_clients(edge))
			continue;
		inside.n_live++;
		live += signs_weight(edge);
		if (!signs_serves(edge, service))
			continue;
		healthy += signs_weight(edge);
		if (!is_reachable(edge, region, unreachable, service_name))
			continue;
		inside.n_works++;
		working += signs_weight(edge);
		add_capacity(
			&sum, edge,
			(struct usage){ service->load_rps, service_capacity_rps(edge, service) });
	}
	inside.share_pct = (uint8_t)(live ? working * 100 / live : 0);
	inside.unreachable_pct = (uint8_t)(live ? healthy * 100 / live - inside.share_pct : 0);
	inside.all_static_fail = region->n_static_addresses && !inside.n_static;
	inside.usage.capacity_rps = total_rps(&sum);
	return inside;
}

struct usage signs_usage(const struct crew *crew, const struct steer_region_conf *region,
			 const struct unreachable *unreachable)
{
	struct capacities sum = { 0 };
	double load_rps = 0;

	for (size_t i = 0; i < crew->n; i++) {
		const struct view_member *edge = crew->edges[i];

		if (member_is_live(edge->state))
			load_rps += edge->load_rps + unasked_rps(edge);
		if (takes_clients(edge) && is_reachable(edge, region, unreachable, NULL))
			add_capacity(&sum, edge,
				     (struct usage){ edge->load_rps, capacity_rps(edge) });
	}
	return (struct usage){ load_rps, total_rps(&sum) };
}

/* ---- probes ---- */

struct seen { /* of one service */
	region_set looked, failing[SIGHT_MOST_FAILED];
};

struct eye {
	const struct steer_conf *conf;
	uint8_t own_region; /* an edge's probe of its own region does not count */
	bool is_ours;
	region_set looked, reached; /* for any service */
	struct seen *seen;
};

static void on_sight(const struct sight *sight, void *arg)
{
	struct eye *eye = arg;
	size_t service = steer_conf_service(eye->conf, sight->service);
	uint8_t region = ground_region(eye->conf->ground, span_str(sight->region));

	if (service == eye->conf->n_services || region == NO_REGION || region == eye->own_region)
		return;
	eye->looked |= region_bit(region);
	eye->reached |= sight->n_failed ? 0 : region_bit(region);
	eye->seen[service].looked |= region_bit(region);
	for (size_t i = 0; i < sight->n_failed; i++)
		eye->seen[service].failing[i] |= region_bit(region);
}

/* A vantage point that misses more than half of the other regions is probably at fault itself. One
 * other region is too little evidence, unless the vantage point is this GTM. */
static bool is_blind(const struct eye *eye, region_set region)
{
	int n_others = __builtin_popcountll(eye->looked & ~region);

	return (n_others > 1 || eye->is_ours) &&
	       2 * __builtin_popcountll(eye->reached & ~region) < n_others;
}

static void count(const struct eye *eye, const struct seen *seen, uint64_t place,
		  struct outside *regions)
{
	for (size_t i = 0; seen->looked && i < eye->conf->n_regions; i++) {
		bool fails = seen->failing[0] & region_bit(i);

		if (!(seen->looked & region_bit(i)))
			continue;
		if (fails && is_blind(eye, region_bit(i))) {
			regions[i].n_blind++;
			continue;
		}
		regions[i].n_eyes++;
		regions[i].places |= place;
		regions[i].failing_places |= fails ? place : 0;
		for (size_t k = 0; k < SIGHT_MOST_FAILED && (seen->failing[k] & region_bit(i)); k++)
			regions[i].n_failing[k]++;
	}
}

/* A probe that succeeds nowhere is probably misconfigured. If it took all regions out, the GTM
 * would fail open: also to regions that really fail, and without rescue. */
static void doubt_the_probe(struct outside *regions, size_t n_regions)
{
	size_t n_looked_at = 0;

	for (size_t i = 0; i < n_regions; i++) {
		if (regions[i].n_failing[0] < regions[i].n_eyes)
			return;
		n_looked_at += regions[i].n_eyes || regions[i].n_blind;
	}
	for (size_t i = 0; n_looked_at > 1 && i < n_regions; i++)
		regions[i] = (struct outside){ .n_blind = regions[i].n_blind + regions[i].n_eyes };
}

static bool is_heard(const struct view *view, const struct view_member *member)
{
	if (member_id_equal(&member->id, &view->self))
		return true;
	return member_is_known_live(member) && !view->is_deaf;
}

int signs_outside(const struct steer_conf *conf, const struct view *view, struct outside *ret_all)
{
	CLEANUP(free_drop) struct seen *seen = calloc(conf->n_services + 1, sizeof(*seen));

	if (!seen)
		return err_new(-ENOMEM);
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member->notes[NOTE_SIGHTS].len == 0 || !is_heard(view, member))
			continue;
		uint8_t region = ground_region(conf->ground, span_str(member->region));
		struct eye eye = { conf, member->roles & ROLE_EDGE ? region : NO_REGION,
				   member_id_equal(&member->id, &view->self), .seen = seen };
		size_t place = region != NO_REGION
				       ? region
				       : hash_fixed(span_str(member->region), 0) % NEAR_MAX_REGIONS;

		memset(seen, 0, conf->n_services * sizeof(*seen));
		sights_read(member->notes[NOTE_SIGHTS], on_sight, &eye);
		for (size_t k = 0; k < conf->n_services; k++)
			count(&eye, &seen[k], region_bit(place), ret_all + k * conf->n_regions);
	}
	for (size_t k = 0; k < conf->n_services; k++)
		doubt_the_probe(ret_all + k * conf->n_regions, conf->n_regions);
	return 0;
}

bool outside_fails(const struct outside *outside, unsigned n_times)
{
	return 2 * outside->n_failing[n_times - 1] > outside->n_eyes &&
	       __builtin_popcountll(outside->failing_places) >=
		       MIN(2, __builtin_popcountll(outside->places));
}

bool outside_works(const struct outside *outside)
{
	return 2 * outside->n_failing[1] < outside->n_eyes;
}
