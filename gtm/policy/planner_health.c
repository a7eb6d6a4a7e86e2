/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_health: the health stage of a steering step. It combines each site's finding with
 * `depends_on` and operator overrides, and finds the regions that must fail back at once.
 */
#include "gtm/policy/planner_priv.h"

static const struct edge_set *last_known_edges(const struct region_contact *contact)
{
	return contact->state != CONTACT_LIVE && contact->intact ? contact->intact : contact->now;
}

static void collect_findings(struct planner *planner, struct planner_service *service,
			     const struct probe_health *probes, mono_t now)
{
	for (size_t i = 0; i < planner->conf->n_regions; i++) {
		const struct steer_region_conf *region = &planner->conf->regions[i];
		struct planner_site *site = &service->sites[i];

		site->signals = (struct health_signals){
			.contact = &planner->partition.regions[i],
			.edges =
				signals_of_edges(last_known_edges(&planner->partition.regions[i]),
						 service->conf->name, region, planner->unreachable),
			.probes = probes[i],
		};
		site->signals.has_static = site->signals.edges.n_static > 0;
		site->finding = health_finding(&site->health, &planner->conf->rules->health,
					       &site->signals, now);
		site->override =
			overrides_for(&planner->overrides, service->conf->name, region->name, now);
	}
}

static bool site_works(const struct planner_site *site)
{
	return site->override.permille &&
	       (finding_works(site->finding) || site->override.is_forced_up);
}

static struct planner_site *sites_of(const struct planner *planner, const char *service)
{
	return planner->services[steer_conf_service(planner->conf, service)].sites;
}

/* Applies `depends_on`. Returns true if another site went down for it. */
static bool apply_depends_on(struct planner *planner)
{
	const struct steer_conf *conf = planner->conf;
	bool has_spread = false;

	for (const struct steer_name_conf *name = conf->names; name < conf->names + conf->n_names;
	     name++) {
		for (size_t i = 0; i < name->n_needs * conf->n_regions; i++) {
			size_t need = i / conf->n_regions, region = i % conf->n_regions;
			struct planner_site *site = &sites_of(planner, name->service)[region];

			if (finding_works(site->finding) && site->override.permille &&
			    !site_works(&sites_of(planner, name->needs[need])[region])) {
				site->finding = FINDING_DEPENDENCY_DOWN;
				has_spread = true;
			}
		}
	}
	return has_spread;
}

/* A single-region name fails open anyway, and must not hasten failback for other names. */
static void find_needed(struct planner *planner)
{
	const struct steer_conf *conf = planner->conf;

	EACH_SERVICE (planner, service)
		service->known = service->needed = 0;
	for (const struct steer_name_conf *name = conf->names; name < conf->names + conf->n_names;
	     name++) {
		struct planner_service *service =
			&planner->services[steer_conf_service(conf, name->service)];
		region_set known = 0;
		int n_up = 0;

		for (size_t i = 0; i < name->n_regions; i++) {
			const struct planner_site *site = &service->sites[name->regions[i]];

			known |=
				site->finding == FINDING_UNKNOWN ? 0 : region_bit(name->regions[i]);
			n_up += site->health.is_up && site_works(site);
		}
		service->known |= known;
		if (2 * n_up < __builtin_popcountll(known) &&
		    (name->n_regions > 1 || name == service->conf->leads[name->regions[0]]))
			service->needed |= known;
	}
}

static void update_service_health(struct planner *planner, struct planner_service *service,
				  mono_t now)
{
	for (size_t i = 0; i < planner->conf->n_regions; i++) {
		struct planner_site *site = &service->sites[i];
		struct spill_site *spill = &service->spill.sites[i];

		health_follow(&site->health, &planner->conf->rules->health, site->finding,
			      service->needed & region_bit(i), now);
		if (!site->override.permille) /* failures during maintenance are expected */
			site->health.penalty = 0;
		uint16_t permille =
			site->override.is_forced_up ? ALL_PERMILLE : site->health.permille;
		spill->ceiling_permille =
			service->known & region_bit(i) ? MIN(permille, site->override.permille) : 0;
		spill->usage = site->signals.edges.usage;
		spill->is_measured =
			site->signals.contact->state == CONTACT_LIVE || site->signals.has_static;
		if (site->signals.has_static)
			spill->usage.capacity_rps = NO_LIMIT_RPS;
		else if (!site->signals.edges.n_works ||
			 site->finding ==
				 FINDING_STARTING) /* if it is up, all edges are answered */
			spill->usage.capacity_rps = planner->usages[i].capacity_rps;
	}
}

int update_all_health(struct planner *planner, const struct view *view, mono_t now)
{
	const struct steer_conf *conf = planner->conf;
	CLEANUP(free_drop)
	struct probe_health *probes =
		calloc(conf->n_services * conf->n_regions + 1, sizeof(*probes));

	if (!probes)
		return err_new(-ENOMEM);
	int r = signals_of_probes(conf, view, probes);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < conf->n_regions; i++) {
		planner->usages[i] = signals_usage(last_known_edges(&planner->partition.regions[i]),
						   &conf->regions[i], planner->unreachable);
		if (conf->regions[i].n_static_addresses)
			planner->usages[i].capacity_rps = NO_LIMIT_RPS;
	}
	for (size_t i = 0; i < conf->n_services; i++)
		collect_findings(planner, &planner->services[i], probes + i * conf->n_regions, now);
	while (apply_depends_on(planner))
		continue;
	find_needed(planner);
	EACH_SERVICE (planner, service)
		update_service_health(planner, service, now);
	return err_pass(planner_limit_errors(planner, view, now));
}
