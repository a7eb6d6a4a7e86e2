/* SPDX-License-Identifier: Apache-2.0
 *
 * overview: the GTM's part of the dashboard (daemon/dashboard/overview.h): regions, the state of
 * each site, the resulting client flows, overrides and drills.
 */
#include "gtm/control/control_priv.h"

#include <math.h>

#include "daemon/dashboard/overview.h"
#include "gtm/control/address_health.h"
#include "gtm/steer/warnings.h"

enum { MAX_NAMES = 4 /* shown for each service */ };

/* An empty object means that the GTM adds nothing to what the edges report. */
static json_t *site_json(const struct standing *standing)
{
	char text[ERROR_TEXT_MAX];

	if (standing->is_out || (!standing->is_up && standing->finding == FINDING_RESTING))
		return condition_to_json(CONDITION_DRAINED, standing->why);
	if (!standing->is_up)
		return condition_to_json(CONDITION_DOWN, standing_why(standing, text));
	if (standing->why_fewer)
		return condition_to_json(CONDITION_DEGRADED, standing_why_fewer(standing, text));
	if (standing->finding == FINDING_WORKS)
		return json_object();
	return condition_to_json(standing->finding == FINDING_STATIC ? CONDITION_UP
								     : CONDITION_DEGRADED,
				 standing->why);
}

static bool has_excluded_edge(const struct crew *crew, const char *service)
{
	for (size_t i = crew->n; i < crew->n + crew->n_excluded; i++) {
		if (view_service_by_name(crew->edges[i], service))
			return true;
	}
	return false;
}

/* The regions that have clients of their own. */
static region_set homes_of(const struct steer_name_conf *name, region_set known)
{
	for (size_t i = 0; name->policy == STEER_FAILOVER && i < name->n_regions; i++) {
		if (known & region_bit(name->regions[i]))
			return region_bit(name->regions[i]);
	}
	return name->policy == STEER_ALL ? 0 : known;
}

static json_t *flows_json(struct pilot *pilot, size_t service, region_set homes)
{
	const struct steer_conf *conf = pilot_course(pilot)->conf;
	size_t n = conf->n_regions;
	CLEANUP(free_drop) double *shares = calloc(n * n + 1, sizeof(*shares));

	if (!shares)
		return NULL;
	json_t *flows = json_array();
	pilot_add_shares(pilot, service, shares);
	for (size_t i = 0; i < n * n; i++) {
		int share_pct = (int)lround(100 * shares[i]);

		if (share_pct > 0 && (homes & region_bit(i / n)))
			json_array_append_new(flows, json_pack("{s:s, s:s, s:i}", "from",
							       conf->regions[i / n].name, "to",
							       conf->regions[i % n].name,
							       "share_pct", share_pct));
	}
	return flows;
}

/* The service must have a steered name. */
static json_t *service_json(struct pilot *pilot, size_t index)
{
	const struct course *course = pilot_course(pilot);
	const struct steer_service_conf *service = &course->conf->services[index];
	const struct standing *standings = course_standings(course, index);
	json_t *sites = json_object();
	region_set known = 0;
	bool is_any_up = false;

	for (size_t i = 0; i < course->conf->n_regions; i++) {
		bool is_known = standings[i].finding != FINDING_UNKNOWN;

		if (!(service->regions & region_bit(i)) ||
		    (!is_known && !has_excluded_edge(course->crews[i].now, service->name)))
			continue;
		known |= is_known ? region_bit(i) : 0;
		is_any_up |= standings[i].is_up;
		json_object_set_new(sites, course->conf->regions[i].name, site_json(&standings[i]));
	}
	return json_pack("{s:[], s:b, s:b, s:o, s:o}", "names", "by_distance",
			 steer_is_by_distance(service->lead), "fail_open", known && !is_any_up,
			 "regions", sites, "flows",
			 flows_json(pilot, index, is_any_up ? homes_of(service->lead, known) : 0));
}

static json_t *services_json(struct pilot *pilot)
{
	const struct steer_conf *conf = pilot_course(pilot)->conf;
	json_t *services = json_object();

	for (size_t i = 0; i < conf->n_services; i++) {
		if (conf->services[i].lead)
			json_object_set_new(services, conf->services[i].name,
					    service_json(pilot, i));
	}
	for (size_t i = 0; i < conf->n_names; i++) {
		json_t *names =
			json_object_get(json_object_get(services, conf->names[i].service), "names");

		if (json_array_size(names) < MAX_NAMES)
			json_array_append_new(names, json_string(conf->names[i].name));
	}
	return services;
}

/* NULL if no edge is excluded: the overview's own sum over all live edges is then correct. */
static json_t *capacity_json(const struct crew *crew)
{
	json_int_t rps = 0;

	for (size_t i = 0; i < crew->n; i++)
		rps += member_is_live(crew->edges[i]->state) ? crew->edges[i]->capacity_rps : 0;
	return crew->n_excluded ? json_integer(rps) : NULL;
}

static json_t *regions_json(const struct course *course)
{
	const struct ground *ground = course->conf->ground;
	json_t *regions = json_object();

	for (size_t i = 0; i < ground->n_regions; i++) {
		const struct geo_place *place = &ground->places[i];
		json_t *location = place->known
					   ? json_pack("{s:f, s:f}", "latitude", place->latitude,
						       "longitude", place->longitude)
					   : NULL;

		json_object_set_new(regions, ground->names[i],
				    json_pack("{s:o*, s:o*}", "location", location, "capacity_rps",
					      capacity_json(course->crews[i].now)));
	}
	return regions;
}

json_t *gtm_overview(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct pilot *pilot = control->pilot;
	const struct course *course = pilot_course(pilot);
	json_t *decided = json_pack(
		"{s:s, s:o, s:o, s:o, s:o}", "steered_by", control->plan->gtm->node.name, "regions",
		regions_json(course), "services", services_json(pilot), "overrides",
		orders_to_json(pilot_orders(pilot), control_moment(control).now), "warnings",
		steer_warnings(course->conf, control->daemon.view));

	address_health_warn(course->unreachable, decided);
	json_object_set_new(decided, "drills", control_drills_json(control));
	if (course->is_cut_off)
		overview_warn(decided, "The GTM has lost contact with most regions, and answers "
				       "from their last known state (fail static).");
	return decided;
}
