/* SPDX-License-Identifier: Apache-2.0
 *
 * forecast: one clone of the planner gets the current view, and a second the hypothetical one. The
 * difference between their flows is the traffic that moves; it is added to the measured loads.
 */
#include "gtm/policy/forecast.h"

#include <math.h>

#include "core/base/obj.h"
#include "gtm/policy/planner_priv.h"

#define LEAST_SHARE 0.005

static double capacity_if_up(const struct room_site *site)
{
	return site->ceiling_permille ? site->usage.capacity_rps : 0;
}

/* With `policy: all`, clients spread in proportion to capacity. */
static void add_even_shares(const struct room *room, double weight, double *shares)
{
	double all_rps = 0;

	for (size_t i = 0; i < room->n_sites; i++)
		all_rps += capacity_if_up(&room->sites[i]);
	for (size_t i = 0; all_rps > 0 && i < room->n_sites * room->n_sites; i++)
		shares[i] += weight * capacity_if_up(&room->sites[i % room->n_sites]) / all_rps;
}

static void add_shares(struct pilot *twin, const struct pilot_service *service, double weight,
		       double *shares)
{
	struct admits admits[STEER_MAX_REGIONS] = { 0 };

	for (size_t i = 0; i < service->room.n_sites; i++)
		admits[i] = room_admits(&service->room.sites[i]);
	if (service->conf->lead->policy == STEER_ALL)
		add_even_shares(&service->room, weight, shares);
	else if (pilot_model(twin, service))
		flow_add_shares(&twin->flow, admits, weight, shares);
}

/* `gains` is each region's change in its share of that home's clients. A region's loss is split
 * among the gaining regions in proportion to their gains. */
static void tell_moves(const struct forecast *forecast, struct forecast_move move,
		       double demand_rps, const double *gains, size_t n)
{
	double moved = 0;

	for (size_t i = 0; i < n; i++)
		moved += fmax(0, gains[i]);
	for (size_t i = 0; moved > 0 && i < n * n; i++) {
		move.from = i / n;
		move.to = i % n;
		move.share = fmax(0, -gains[move.from]) * fmax(0, gains[move.to]) / moved;
		move.rps = move.share * demand_rps;
		if (move.share >= LEAST_SHARE)
			forecast->on_move(&move, forecast->arg);
	}
}

static void fill(struct forecast_region *region, double load_rps, double capacity_rps)
{
	if (capacity_rps <= 0 || capacity_rps >= NO_LIMIT_RPS)
		return;
	region->has_limit = true;
	region->full = fmax(region->full, load_rps / capacity_rps);
}

static void add_site(struct forecast_region *region, const struct room_site *site, double more_rps,
		     bool counts)
{
	region->is_up |= counts && site->ceiling_permille;
	region->usage.load_rps += more_rps;
	fill(region, site->usage.load_rps + more_rps, capacity_if_up(site));
}

static void add_service(struct forecast *forecast, struct pilot *const *twins, size_t at)
{
	const struct pilot_service *now = &twins[FORECAST_NOW]->services[at],
				   *after = &twins[FORECAST_AFTER]->services[at];
	double gains[STEER_MAX_REGIONS * STEER_MAX_REGIONS] = { 0 };
	double more_rps[STEER_MAX_REGIONS] = { 0 };
	bool counts = !forecast->service[0] || strcmp(forecast->service, now->conf->name) == 0;
	size_t n = now->room.n_sites;

	add_shares(twins[FORECAST_NOW], now, -1, gains);
	add_shares(twins[FORECAST_AFTER], after, 1, gains);
	for (size_t home = 0; home < n; home++) {
		const struct room_site *site = &now->room.sites[home];
		const struct forecast_move move = { .service = now->conf->name, .home = home };
		double demand_rps = now->conf->lead->policy == STEER_ALL ? site->usage.load_rps
									 : site->demand_rps;

		tell_moves(forecast, move, demand_rps, gains + home * n, n);
		for (size_t i = 0; i < n; i++)
			more_rps[i] += demand_rps * gains[home * n + i];
	}
	for (size_t i = 0; i < n; i++) {
		add_site(&forecast->regions[FORECAST_NOW][i], &now->room.sites[i], 0, counts);
		add_site(&forecast->regions[FORECAST_AFTER][i], &after->room.sites[i], more_rps[i],
			 counts);
	}
}

static void add_wholes(struct forecast_region *regions, const struct pilot *twin)
{
	for (size_t i = 0; i < twin->conf->n_regions; i++) {
		struct usage *usage = &regions[i].usage;

		usage->load_rps = fmax(0, usage->load_rps + twin->usages[i].load_rps);
		usage->capacity_rps = twin->usages[i].capacity_rps;
		fill(&regions[i], usage->load_rps, usage->capacity_rps);
	}
}

int forecast_make(struct forecast *forecast, const struct pilot *pilot, struct moment moment)
{
	struct pilot *twins[N_FORECAST_TIMES] = { NULL };
	int r = pilot_twin(pilot, forecast->views[FORECAST_NOW], moment, &twins[FORECAST_NOW]);

	if (r == 0)
		r = pilot_twin(twins[FORECAST_NOW], forecast->views[FORECAST_AFTER], moment,
			       &twins[FORECAST_AFTER]);
	for (size_t i = 0; r == 0 && i < pilot->conf->n_services; i++) {
		if (pilot->conf->services[i].lead)
			add_service(forecast, twins, i);
	}
	for (size_t i = 0; i < N_FORECAST_TIMES; i++) {
		if (r == 0)
			add_wholes(forecast->regions[i], twins[i]);
		pilot_free(twins[i]);
	}
	return err_pass(r);
}
