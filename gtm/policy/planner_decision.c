/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_decision: turns the result of a step into a snapshot, with the reason for each state.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

enum { MOST_PCT = 9999 };
static const char requests_fail[] = "its error rate is too high";

static void free_course(struct snapshot *snapshot)
{
	struct course *course = CONTAINER_OF(snapshot, struct course, snapshot);

	for (size_t i = 0; i < ARRAY_LEN(course->crews); i++) {
		crew_unref(course->crews[i].now);
		crew_unref(course->crews[i].whole);
	}
	near_map_unref(course->map);
	unreachable_unref(course->unreachable);
	free(course);
}

static const char *why_of(const struct pilot_site *site)
{
	const struct crew *crew = site->signs.contact->now;

	if (!crew->n && crew->n_excluded && !finding_works(site->finding))
		return "no edge has an address that DNS may answer with";
	if (site->finding == FINDING_UNKNOWN)
		return finding_text(site->finding);
	if (!site->ordered.permille)
		return "taken out by an operator override";
	if (site->ordered.is_forced_up)
		return "forced up by an operator override";
	if (finding_works(site->finding) && !site->verdict.is_up)
		return "healthy again, waiting for the failback delay";
	return site->error_status.shed_permille == ALL_PERMILLE ? requests_fail
								: finding_text(site->finding);
}

static const char *why_fewer(const struct pilot_site *site, struct admits admits)
{
	if (!admits.rest || admits.guests_permille == ALL_PERMILLE)
		return NULL;
	if (admits.own_permille < admits.rest || admits.rest == ALL_PERMILLE)
		return "spillover: it is or recently was near its capacity";
	if (admits.rest == ALL_PERMILLE - site->error_status.shed_permille)
		return requests_fail;
	if (admits.rest == site->ordered.permille)
		return "limited by an operator override";
	return site->verdict.is_flapping ? "flap damping after repeated failures"
					 : "slow start after failback";
}

static uint32_t pct_of(double load_rps, double capacity_rps)
{
	return capacity_rps > 0
		       ? (uint32_t)fmin(round(100 * fmax(0, load_rps) / capacity_rps), MOST_PCT)
		       : 0;
}

static void describe(const struct pilot *pilot, const struct pilot_service *service, size_t region,
		     struct standing *standing)
{
	const struct pilot_site *site = &service->sites[region];
	const struct room_site *room = &service->room.sites[region];
	const struct usage *whole = &pilot->usages[region];
	bool is_heard = site->signs.contact->hearing == HEARING_WELL;

	standing->admits = room_admits(room);
	standing->is_up = room->ceiling_permille > 0;
	standing->is_out = !site->ordered.permille;
	standing->is_as_it_was = site->finding == FINDING_HELD || site->finding == FINDING_UNHEARD;
	standing->has_ended = site->signs.contact->hearing == HEARING_GONE;
	standing->finding = site->finding;
	standing->why = why_of(site);
	standing->why_fewer = why_fewer(site, standing->admits);
	memcpy(&standing->errors, &site->error_status, sizeof(standing->errors));
	standing->is_error_limited =
		standing->why == requests_fail || standing->why_fewer == requests_fail;
	standing->n_eyes = site->signs.outside.n_eyes;
	standing->n_failing = site->signs.outside.n_failing[0];
	if (is_heard || standing->is_as_it_was) {
		standing->n_live = site->signs.inside.n_live;
		standing->n_works = site->signs.inside.n_works;
		standing->share_pct = site->signs.inside.share_pct;
		standing->has_capacity =
			fmin(room->usage.capacity_rps, whole->capacity_rps) < NO_LIMIT_RPS;
		standing->full_pct = MAX(pct_of(room->usage.load_rps, room->usage.capacity_rps),
					 pct_of(whole->load_rps, whole->capacity_rps));
		standing->expected_pct =
			MAX(pct_of(room->expected_rps, room->usage.capacity_rps),
			    pct_of(pilot->wholes[region].expected_rps, whole->capacity_rps));
	}
	standing->is_forced =
		site->finding == FINDING_STARTING ||
		(standing->is_up && !standing->n_works && !finding_works(site->finding));
	standing->is_roomy = is_heard && standing->admits.guests_permille == ALL_PERMILLE &&
			     standing->expected_pct < pilot->conf->rules->room.target_pct;
}

int pilot_set_course(struct pilot *pilot)
{
	const struct steer_conf *conf = pilot->conf;
	size_t n = conf->n_services * conf->n_regions;
	size_t len = sizeof(struct course) + n * sizeof(struct standing),
	       from = offsetof(struct course, conf);
	struct course *course = calloc(1, len), *before = pilot->course;

	if (!course)
		return err_new(-ENOMEM);
	snapshot_init(&course->snapshot, free_course);
	course->conf = conf;
	course->map = near_map_ref(survey_map(pilot->survey));
	course->unreachable = unreachable_ref(pilot->unreachable);
	course->is_cut_off = pilot->contact.is_cut_off;
	for (size_t i = 0; i < conf->n_regions; i++)
		course->crews[i] =
			(struct course_crews){ crew_ref(pilot->contact.regions[i].now),
					       crew_ref(pilot->contact.regions[i].whole) };
	for (size_t i = 0; i < n; i++)
		describe(pilot, &pilot->services[i / conf->n_regions], i % conf->n_regions,
			 &course->standings[i]);

	bool is_same = before &&
		       memcmp((uint8_t *)before + from, (uint8_t *)course + from, len - from) == 0;
	pilot->course = is_same ? before : course;
	if (before)
		snapshot_unref(is_same ? &course->snapshot : &before->snapshot);
	return is_same ? PILOT_SAME_COURSE : PILOT_NEW_COURSE;
}

void pilot_add_shares(struct pilot *pilot, size_t service, double *shares)
{
	struct admits admits[STEER_MAX_REGIONS] = { 0 };

	for (size_t i = 0; i < pilot->conf->n_regions; i++)
		admits[i] = course_standings(pilot->course, service)[i].admits;
	if (pilot_model(pilot, &pilot->services[service]))
		flow_add_shares(&pilot->flow, admits, 1, shares);
}
