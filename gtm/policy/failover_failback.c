/* SPDX-License-Identifier: Apache-2.0
 *
 * failover_failback: implements the rules in docs/guides/dns/failover.md, first for one site, and
 * then as the health stage of a steering step.
 */
#include "gtm/policy/failover_failback.h"

#include <math.h>

#include "core/base/obj.h"
#include "gtm/policy/active_passive.h"
#include "gtm/policy/planner_priv.h"
#include "gtm/policy/probe_hold.h"

enum {
	WEAK_MS = 5000,       /* too few healthy edges are tolerated this long if probes pass */
	PROBE_LAG_MS = 15000, /* how long probe results may lag after edges stop */
	STARTING_MS = 15000,  /* the time allowed for a new process's first health checks */
	NEW_MS = 120000,      /* a region that first works later than this was down, not starting */
	SHARED_GAP_MS = 15000,    /* failures this close to each other may have one cause */
	SHARED_RETURN_MS = 60000, /* a region that recovers this long after the rest has its own */
};
#define FLAPPING_FROM    2.5
#define FLAPPING_UNTIL   1.0
#define MAX_FLAP_PENALTY 8.0

static const struct {
	bool works;
	const char *text;
} findings[] = {
#define FINDING(name, works, text) { works, text },
#include "gtm/policy/health_findings.def"
#undef FINDING
};

bool finding_works(enum finding finding)
{
	return findings[finding].works;
}

const char *finding_text(enum finding finding)
{
	return findings[finding].text;
}

/* ---- at one moment ---- */

/* Blind vantage points take no region out, but their going blind brings none back either. */
static bool region_is_unreachable(const struct region_health *health,
				  const struct probe_health *probes, unsigned min_voters)
{
	if (health->finding == FINDING_UNREACHABLE && probes->n_blind &&
	    probes->n_failing[0] == probes->n_voters)
		return true;
	return health->awaits_probe || (probes->n_voters >= min_voters && probes_fail(probes, 3));
}

static enum finding finding_in_contact(const struct region_health *health,
				       const struct health_signals *signals, mono_t now)
{
	int64_t weak_ms = mono_diff_ms(now, health->healthy_at);
	bool is_tolerated = health->is_up && signals->edges.n_works &&
			    probes_pass(&signals->probes) && weak_ms < WEAK_MS;

	if (!signals->edges.n_live)
		return signals->edges.n_draining ? FINDING_DRAINING : FINDING_GONE;
	if (mono_before(health->healthy_at, now) && !is_tolerated)
		return signals->edges.any_stale ? FINDING_STALE : FINDING_UNHEALTHY;
	/* One vantage point does not outweigh a region's own reports. */
	return region_is_unreachable(health, &signals->probes, 2) ? FINDING_UNREACHABLE
								  : FINDING_UP;
}

static enum finding finding_no_contact(const struct region_health *health,
				       const struct health_signals *signals, mono_t now)
{
	const struct region_contact *contact = signals->contact;
	bool is_silent = contact->state == CONTACT_SILENT;
	bool is_seen = !health->awaits_probe && probes_pass(&signals->probes) &&
		       (is_silent || mono_diff_ms(now, contact->since) > PROBE_LAG_MS);

	if (is_seen && !mono_before(health->healthy_at, now))
		return FINDING_PROBES_ONLY;
	if (!contact->is_held)
		return is_silent ? FINDING_NO_LIVE_EDGE : FINDING_GONE;
	if (probes_fail(&signals->probes, 3) || health->finding == FINDING_UNREACHABLE)
		return FINDING_UNREACHABLE;
	enum finding last = finding_in_contact(health, signals, now);
	return finding_works(last) ? FINDING_LAST_KNOWN : last;
}

/* A binary upgrade does not count as a failure. */
static bool region_is_starting(const struct region_health *health,
			       const struct health_signals *signals, mono_t now)
{
	return health->is_up && signals->contact->state == CONTACT_LIVE &&
	       signals->edges.any_starts && !signals->edges.any_fails &&
	       mono_before(health->healthy_at, now) &&
	       mono_diff_ms(now, health->healthy_at) < STARTING_MS;
}

static enum finding health_finding(struct region_health *health, const struct failover_conf *conf,
				   const struct health_signals *signals, mono_t now)
{
	enum finding finding = FINDING_UNKNOWN;

	if (signals->edges.share_pct + signals->edges.unreachable_pct >= (int)conf->min_share_pct)
		health->healthy_at = now;
	else /* also if it was healthy at this same instant */
		health->healthy_at = mono_min(health->healthy_at, mono_add_us(now, -1));
	if (region_is_starting(health, signals, now))
		return FINDING_STARTING;
	if (signals->edges.known)
		finding = signals->contact->state == CONTACT_LIVE
				  ? finding_in_contact(health, signals, now)
				  : finding_no_contact(health, signals, now);
	if (finding_works(finding) && signals->edges.unreachable_pct &&
	    signals->edges.share_pct < conf->min_share_pct)
		finding = FINDING_ADDRESSES_FAIL;
	if (finding_works(finding) || (!signals->has_static && !signals->edges.all_static_fail))
		return finding;
	if (region_is_unreachable(health, &signals->probes, 1))
		return FINDING_UNREACHABLE;
	return signals->has_static ? FINDING_STATIC : FINDING_ADDRESSES_FAIL;
}

/* ---- over time ---- */

static double flap_penalty(const struct region_health *health, const struct failover_conf *conf,
			   mono_t now)
{
	if (conf->flap_half_life_ms == 0 || health->penalty <= 0)
		return 0;
	return health->penalty * exp2((double)mono_diff_ms(health->penalty_at, now) /
				      (double)conf->flap_half_life_ms);
}

/* Draining adds no flap penalty. */
static void mark_region_down(struct region_health *health, const struct failover_conf *conf,
			     enum finding finding, mono_t now)
{
	health->is_up = false;
	health->blame = health->is_flapping || finding == FINDING_DRAINING ? BLAME_OWN : BLAME_OPEN;
	health->failed_by_silence = finding == FINDING_NO_LIVE_EDGE;
	health->penalty = fmin(flap_penalty(health, conf, now) + (finding != FINDING_DRAINING),
			       MAX_FLAP_PENALTY);
	health->penalty_at = now;
}

static void try_failback(struct region_health *health, const struct failover_conf *conf,
			 bool is_needed, mono_t now)
{
	bool was_false_alarm = health->failed_by_silence && health->finding == FINDING_LAST_KNOWN;
	bool is_new = !health->was_ever_up && mono_diff_ms(now, health->known_since) < NEW_MS;
	double wait_ms = (double)conf->return_after_ms * fmax(1, flap_penalty(health, conf, now));

	if (health->blame == BLAME_SHARED && mono_before(now, health->shared_until)) {
		health->is_up = true;
	} else if (was_false_alarm || is_new) {
		health->penalty = fmax(0, health->penalty - 1);
		health->is_up = health->was_ever_up = true;
	} else if (is_needed || (double)mono_diff_ms(now, health->works_since) >= wait_ms) {
		health->is_up = health->was_ever_up = true;
		health->starts_until = mono_add_ms(now, is_needed ? 0 : conf->slow_start_ms);
	}
}

static uint16_t health_permille(const struct region_health *health,
				const struct failover_conf *conf, mono_t now)
{
	static const uint16_t by_thirds_left[] = { 500, 250, 100 };
	int64_t left_ms = MIN(mono_diff_ms(health->starts_until, now), conf->slow_start_ms);

	if (!health->is_up)
		return 0;
	if (left_ms > 0)
		return by_thirds_left[(left_ms - 1) * 3 / conf->slow_start_ms];
	return health->is_flapping ? ALL_PERMILLE / 2 : ALL_PERMILLE;
}

void health_follow(struct region_health *health, const struct failover_conf *conf,
		   enum finding finding, bool is_needed, mono_t now)
{
	if (health->finding == FINDING_UNKNOWN)
		health->known_since = now;
	if (!finding_works(health->finding))
		health->works_since = now;
	health->finding = finding;
	if (health->blame == BLAME_SHARED && !is_needed)
		health->shared_until =
			mono_min(health->shared_until, mono_add_ms(now, SHARED_RETURN_MS));
	if (health->is_up && !finding_works(finding))
		mark_region_down(health, conf, finding, now);
	else if (!health->is_up && finding_works(finding))
		try_failback(health, conf, is_needed, now);
	health->is_flapping = flap_penalty(health, conf, now) >
			      (health->is_flapping ? FLAPPING_UNTIL : FLAPPING_FROM);
	health->permille = health_permille(health, conf, now);
}

bool site_health_is_steady(const struct planner_site *site, mono_t now)
{
	const struct region_health *health = &site->health;
	const struct region_contact *contact = site->signals.contact;
	bool has_edges = site->signals.edges.known || site->signals.edges.any_starts;

	_Static_assert(WEAK_MS <= STARTING_MS, "both periods end within STARTING_MS");
	if (has_edges && mono_before(health->healthy_at, now) &&
	    mono_diff_ms(now, health->healthy_at) < STARTING_MS)
		return false;
	if (contact->state == CONTACT_GONE && mono_diff_ms(now, contact->since) <= PROBE_LAG_MS)
		return false;
	return !site->has_moved && !health->awaits_probe && !health->standby.is_waiting &&
	       !health->is_flapping &&
	       health->permille == (finding_works(health->finding) ? ALL_PERMILLE : 0);
}

/* ---- all sites ---- */

/* Combines each site's finding with `depends_on` and operator overrides, and finds the regions that
 * must fail back at once. */

/* A host name that a reload has just added must not cost its region a failback delay. */
static enum finding endpoints_finding(const struct planner_site *site, enum endpoint_state state)
{
	if (state == ENDPOINT_PENDING && site->health.is_up)
		return FINDING_ENDPOINTS;
	if (state < ENDPOINT_FAILING)
		return FINDING_UNRESOLVED;
	if (region_is_unreachable(&site->health, &site->signals.probes, 1))
		return FINDING_UNREACHABLE;
	return state == ENDPOINT_UP ? FINDING_ENDPOINTS : FINDING_ADDRESSES_FAIL;
}

/* The region's edges have no bearing on a site with endpoints. */
static void evaluate_endpoints(const struct planner *planner, struct planner_service *service,
			       size_t region, const struct endpoints *endpoints,
			       const struct probe_health *probes)
{
	static const struct region_contact no_edges = { .state = CONTACT_NEVER };
	const struct endpoint_signals signals = { planner->targets, planner->unreachable,
						  service->conf->name,
						  service->conf->leads[region]->allows_cname &&
							  !endpoints->n_addresses };
	struct planner_site *site = service->sites[region];

	site->signals = (struct health_signals){ .contact = &no_edges };
	/* The votes on the region leave out the addresses of nested names. */
	if (!nested_health_applies(endpoints, planner->targets))
		site->signals.probes = *probes;
	site->finding = endpoints_finding(site, endpoints_state(endpoints, &signals));
	site->signals.has_static = finding_works(site->finding);
}

static void collect_findings(struct planner *planner, struct planner_service *service, mono_t now)
{
	size_t index = (size_t)(service - planner->services);
	const struct probe_health *probes = planner->probes + index * planner->conf->n_regions;
	region_set changed = site_changes_of(&planner->changes, index);

	planner->changes.of_service[index] = 0;
	EACH_REGION (i, service->conf->evaluated) {
		const struct steer_region_conf *region = &planner->conf->regions[i];
		struct planner_site *site = service->sites[i];
		const struct endpoints *endpoints = planner_endpoints(service, i);

		site->override =
			overrides_for(&planner->overrides, service->conf->name, region->name, now);
		if (service->conf->is_active_passive) /* its clients cannot be split */
			site->override.permille = site->override.is_out ? 0 : ALL_PERMILLE;
		probe_hold_update(&site->health, &probes[i], now);
		if (endpoints) {
			evaluate_endpoints(planner, service, i, endpoints, &probes[i]);
			continue;
		}
		if (changed & region_bit(i))
			site->signals.edges =
				signals_of_edges(planner->edges[i], service->conf->name, region,
						 planner->unreachable);
		site->signals.contact = &planner->partition.regions[i];
		site->signals.probes = probes[i];
		site->signals.has_static = site->signals.edges.n_static > 0;
		site->finding = health_finding(&site->health, &planner->conf->rules->health,
					       &site->signals, now);
	}
}

static bool site_works(const struct planner_site *site)
{
	return site->override.permille &&
	       (finding_works(site->finding) || site->override.is_forced_up);
}

bool site_is_healthy(const struct planner_site *site)
{
	return site_works(site) && site->finding != FINDING_UNKNOWN;
}

/* Applies `depends_on`. Returns true if another site went down for it. */
static bool apply_depends_on(struct planner *planner)
{
	bool has_spread = false;

	for (size_t k = 0; k < planner->n_dependencies - planner->trees.n_links; k++) {
		const struct service_dependency *dependency = &planner->dependencies[k];

		if (planner->is_settled[dependency->service])
			continue;
		EACH_REGION (i, planner->conf->services[dependency->service].evaluated) {
			struct planner_site *site = planner->services[dependency->service].sites[i];

			if (finding_works(site->finding) && site->override.permille &&
			    !site_works(planner->services[dependency->needs].sites[i])) {
				site->finding = FINDING_DEPENDENCY_DOWN;
				has_spread = true;
			}
		}
	}
	return has_spread;
}

/* A single-region name fails open anyway, and must not hasten failback for other names. The
 * clients of a geofence have no working region until one of its own is back. */
static void find_needed(struct planner *planner)
{
	const struct steer_conf *conf = planner->conf;

	EACH_ACTIVE_SERVICE (planner, service)
		service->known = service->needed = service->in_failed_fence = 0;
	for (size_t n = 0; n < conf->n_names; n++) {
		if (planner->is_settled[planner->service_of_name[n]])
			continue;
		const struct steer_name_conf *name = &conf->names[n];
		struct planner_service *service = &planner->services[planner->service_of_name[n]];
		region_set known = 0, up = 0;

		for (size_t i = 0; i < name->n_regions; i++) {
			const struct planner_site *site = service->sites[name->regions[i]];

			known |=
				site->finding == FINDING_UNKNOWN ? 0 : region_bit(name->regions[i]);
			if (site->health.is_up && site_works(site))
				up |= region_bit(name->regions[i]);
		}
		service->known |= known;
		service->in_failed_fence |= known & steer_name_fences_down(name, up);
		service->needed |=
			service->in_failed_fence | (nested_health_fenced(planner, n) & ~up);
		if (2 * __builtin_popcountll(up) < __builtin_popcountll(known) &&
		    (name->n_regions > 1 || name == service->conf->leads[name->regions[0]]))
			service->needed |= known;
	}
}

/* Its origins work, so edges that are full or lose packets may still serve some clients. */
static bool site_is_only_impaired(const struct planner_site *site)
{
	return (site->finding == FINDING_UNHEALTHY && site->signals.edges.any_withdrawn) ||
	       (site->finding == FINDING_ADDRESSES_FAIL && site->signals.edges.unreachable_pct);
}

static void update_service_health(struct planner *planner, struct planner_service *service,
				  mono_t now)
{
	static const struct failover_conf no_delays;
	const struct failover_conf *rules =
		service->conf->is_active_passive ? &no_delays : &planner->conf->rules->health;

	EACH_REGION (i, service->conf->evaluated) {
		struct planner_site *site = service->sites[i];
		struct spill_site *spill = service->spill.sites[i];
		const struct region_health before = site->health;

		health_follow(&site->health, rules, site->finding, service->needed & region_bit(i),
			      now);
		site->has_moved =
			before.finding != site->finding || before.is_up != site->health.is_up;
		if (!site->override.permille) /* failures during maintenance are expected */
			site->health.penalty = 0;
		site->is_last_resort =
			(service->in_failed_fence & region_bit(i)) && site_is_only_impaired(site);
		/* The smallest share keeps the clients that a rule assigns to the region. */
		uint16_t permille = site->override.is_forced_up ? ALL_PERMILLE
				    : site->is_last_resort      ? 1
								: site->health.permille;
		spill->ceiling_permille =
			service->known & region_bit(i) ? MIN(permille, site->override.permille) : 0;
		spill->usage = site->signals.edges.usage;
		spill->is_measured =
			site->signals.contact->state == CONTACT_LIVE || site->signals.has_static;
		spill->is_external = planner_endpoints(service, i);
		if (site->signals.has_static || spill->is_external)
			spill->usage.capacity_rps = NO_LIMIT_RPS;
		else if (!site->signals.edges.n_works ||
			 site->finding ==
				 FINDING_STARTING) /* if it is up, all edges are answered */
			spill->usage.capacity_rps = planner->usages[i].capacity_rps;
	}
}

/* The `candidates` whose failures form a chain that ends now, without a gap of SHARED_GAP_MS. */
static region_set failed_together(const struct planner_service *service, region_set candidates,
				  mono_t now)
{
	region_set chain = 0, before;
	mono_t first_at = now;

	do {
		before = chain;
		for (region_set left = candidates & ~chain; left; left &= left - 1) {
			size_t i = (size_t)__builtin_ctzll(left);
			mono_t failed_at = service->sites[i]->health.penalty_at;

			if (mono_diff_ms(first_at, failed_at) > SHARED_GAP_MS)
				continue;
			chain |= region_bit(i);
			first_at = mono_min(first_at, failed_at);
		}
	} while (chain != before);
	return chain;
}

/* A failure of most regions that were up says nothing about any one of them. */
static void excuse_shared_failure(struct planner_service *service,
				  const struct steer_name_conf *name, mono_t now)
{
	region_set candidates = 0, up = 0;

	for (size_t i = 0; i < name->n_regions; i++) {
		const struct planner_site *site = service->sites[name->regions[i]];

		if (!site->override.permille)
			continue;
		up |= site->health.is_up ? region_bit(name->regions[i]) : 0;
		if (site->health.is_up
			    ? site->health.blame == BLAME_SHARED
			    : site->health.was_ever_up && site->finding != FINDING_DRAINING)
			candidates |= region_bit(name->regions[i]);
	}
	region_set failed = failed_together(service, candidates, now);
	if (__builtin_popcountll(failed) <= MAX(__builtin_popcountll(up & ~failed), 1))
		return;
	for (; failed; failed &= failed - 1) {
		struct region_health *health = &service->sites[__builtin_ctzll(failed)]->health;

		if (health->blame != BLAME_OPEN)
			continue;
		health->blame = BLAME_SHARED;
		health->shared_until = MONO_NEVER;
		health->penalty = fmax(0, health->penalty - 1);
		health->is_flapping = health->failed_by_silence = false;
	}
}

int update_all_health(struct planner *planner, const struct view *view, mono_t now)
{
	const struct steer_conf *conf = planner->conf;

	active_passive_sync(planner, view, now);
	int r = nested_health_link(planner);
	if (r == 0)
		r = planner_activate(planner, view, now);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < conf->n_regions; i++) {
		planner->usages[i] =
			signals_usage(planner->edges[i], &conf->regions[i], planner->unreachable);
		if (conf->regions[i].n_static_addresses)
			planner->usages[i].capacity_rps = NO_LIMIT_RPS;
	}
	EACH_ACTIVE_SERVICE (planner, service)
		collect_findings(planner, service, now);
	planner->changes.of_all = 0;
	do
		nested_health_apply(planner);
	while (apply_depends_on(planner));
	find_needed(planner);
	EACH_ACTIVE_SERVICE (planner, service)
		update_service_health(planner, service, now);
	for (size_t i = 0; i < conf->n_names; i++) {
		size_t service = planner->service_of_name[i];

		if (!planner->is_settled[service])
			excuse_shared_failure(&planner->services[service], &conf->names[i], now);
	}
	r = planner_limit_errors(planner, view, now);
	active_passive_apply(planner, now);
	return err_pass(r < 0 ? r : nested_health_publish(planner));
}
