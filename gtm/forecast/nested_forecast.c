/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/forecast/nested_forecast.h"

#include "gtm/policy/planner_priv.h"

static double *gains_of_name(const struct planner *planner, size_t name, double *more_rps)
{
	return more_rps + planner->service_of_name[name] * planner->conf->n_regions;
}

static const struct spill_site *spill_site_of_name(const struct planner *planner, size_t name,
						   uint8_t region)
{
	return planner->services[planner->service_of_name[name]].spill.sites[region];
}

/* The nested name that an endpoint of `name` leads to; -1 if there is none, or it is down. */
static int32_t working_nested_name(const struct planner *planner, size_t name,
				   const struct endpoint_host *host)
{
	const struct endpoint_signals signals = { .targets = planner->targets,
						  .failed = planner->unreachable,
						  .service = planner->conf->names[name].service,
						  .drains = &planner->drains };
	struct nested_name part;

	return nested_health_of_host(planner->trees.draft, name, host, &signals, &part) ==
			       ENDPOINT_UP
		       ? nested_health_target(planner->targets, host->name)
		       : -1;
}

static double take_name_load(const struct planner *now, size_t name, double *more_rps)
{
	double *gains = gains_of_name(now, name, more_rps), sum_rps = 0;

	EACH_REGION (i, steer_name_regions(&now->conf->names[name])) {
		double left_rps = MAX(0, spill_site_of_name(now, name, (uint8_t)i)->usage.load_rps +
						 gains[i]);

		sum_rps += left_rps;
		gains[i] -= left_rps;
	}
	return sum_rps;
}

void nested_forecast_lift(const struct planner *now, const struct planner *after, size_t name,
			  double *more_rps)
{
	EACH_REGION (i, steer_name_regions(&now->conf->names[name])) {
		const struct endpoints *endpoints =
			steer_name_endpoints(&now->conf->names[name], i);

		for (size_t k = 0; endpoints && k < endpoints->n_hosts; k++) {
			int32_t child = working_nested_name(now, name, &endpoints->hosts[k]);

			if (child < 0 ||
			    working_nested_name(after, name, &endpoints->hosts[k]) >= 0)
				continue;
			double rps = take_name_load(now, (size_t)child, more_rps);
			gains_of_name(now, name, more_rps)[i] += rps;
		}
	}
}

/* Where the new clients are is unknown, so policies by location spread them like the present load.
 */
static void give_name_load(const struct planner *after, size_t name, double rps, double *more_rps)
{
	const struct steer_name_conf *conf = &after->conf->names[name];
	double shares[STEER_MAX_REGIONS] = { 0 }, sum = 0;

	for (size_t i = 0; i < conf->n_regions && (conf->policy != STEER_FAILOVER || sum <= 0);
	     i++) {
		const struct spill_site *site = spill_site_of_name(after, name, conf->regions[i]);
		double weight =
			conf->policy == STEER_WEIGHTED ? conf->weights[i] : site->usage.load_rps;

		shares[i] = site->ceiling_permille * MAX(weight, 1e-6);
		sum += shares[i];
	}
	for (size_t i = 0; sum > 0 && i < conf->n_regions; i++)
		gains_of_name(after, name, more_rps)[conf->regions[i]] += rps * shares[i] / sum;
}

void nested_forecast_lower(const struct planner *after, size_t name, double *more_rps)
{
	double *gains = gains_of_name(after, name, more_rps);

	EACH_REGION (i, steer_name_regions(&after->conf->names[name])) {
		const struct endpoints *endpoints =
			steer_name_endpoints(&after->conf->names[name], i);
		size_t children[ENDPOINTS_MAX], n = 0;

		for (size_t k = 0; endpoints && gains[i] > 0 && k < endpoints->n_hosts; k++) {
			int32_t child = working_nested_name(after, name, &endpoints->hosts[k]);

			if (child >= 0)
				children[n++] = (size_t)child;
		}
		double each_rps = n ? gains[i] / (double)(n + endpoints->n_addresses) : 0;
		for (size_t k = 0; k < n; k++) {
			gains[i] -= each_rps;
			give_name_load(after, children[k], each_rps, more_rps);
		}
	}
}
