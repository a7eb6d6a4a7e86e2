/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_plan: forecasts steering on a copy of the view in which the targets have the fault. It
 * reports only numbers; the drill file sets their limits.
 */
#include "gtm/drill/admin_plan.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "daemon/drill/fault_injection.h"
#include "gtm/policy/forecast.h"
#include "gtm/policy/recovery_time.h"

struct supposition {
	struct fault_order order;
	/* Comma-separated. The targets are the named members, else the regions' edges, else all
	 * edges. An edge is a target only if it has the fault's service. */
	const char *members, *regions;
};

static bool suppose_hits(const struct supposition *supposition, const struct view_member *member)
{
	const char *service = supposition->order.dose.service;
	bool is_edge = member->roles & ROLE_EDGE;

	if (!member_is_known_live(member) ||
	    (is_edge && service[0] && !view_service_by_name(member, service)))
		return false;
	if (supposition->members)
		return names_have(supposition->members, span_str(member->name));
	return is_edge && (!supposition->regions ||
			   names_have(supposition->regions, span_str(member->region)));
}

/* A partition isolates the targets only if no member can relay gossip between its sides. */
static bool isolates(const struct supposition *supposition, const struct view *view)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_known_live(member) && !suppose_hits(supposition, member) &&
		    !names_have(supposition->order.cut.regions, span_str(member->region)))
			return false;
	}
	return true;
}

/* A region summary has no origin counts; 100 origins are assumed then. */
static void fail_origins(struct view_service *service, const struct fault_dose *dose)
{
	size_t n = service->n_origins ? service->n_origins : 100;
	size_t n_up = service->n_origins ? service->n_origins_up : n;

	n_up -= MIN(n_up, fault_dose_n_failing(dose, n));
	service->share_pct = (uint16_t)(100 * n_up / n);
	if (service->health != HEALTH_DOWN)
		service->health = n_up ? HEALTH_DEGRADED : HEALTH_DOWN;
}

static bool give_dose(struct view *view, struct view_member *edge, const struct fault_dose *dose)
{
	struct view_service *services = view_services(view, edge->n_services);

	for (size_t i = 0; services && i < edge->n_services; i++) {
		struct view_service *service = &services[i];

		*service = edge->services[i];
		if (!fault_dose_is_for(dose, service->name))
			continue;
		if (dose->origins_pct)
			fail_origins(service, dose);
		service->capacity_rps = fault_dose_capacity_rps(
			dose, service->capacity_rps ? service->capacity_rps : edge->capacity_rps);
	}
	edge->services = services;
	if (!dose->service[0])
		edge->capacity_rps = fault_dose_capacity_rps(dose, edge->capacity_rps);
	return services;
}

/* Returns the view during the fault, which borrows from `view`, or NULL without memory. A lost edge
 * is modelled as draining: steering treats both alike, and its load is still counted. */
static struct view *suppose_view(const struct supposition *supposition, const struct view *view)
{
	const struct fault_order *order = &supposition->order;
	bool is_isolated = order->kind == FAULT_PARTITION && isolates(supposition, view);
	struct view *after = view_new(view->n_members);

	if (!after)
		return NULL;
	after->self = view->self;
	after->is_deaf = view->is_deaf;
	for (size_t i = 0; after && i < view->n_members; i++) {
		struct view_member *member = &after->members[i];

		*member = view->members[i];
		if (!suppose_hits(supposition, member))
			continue;
		if (order->kind == FAULT_PARTITION)
			member->state = is_isolated ? MEMBER_DEAD : member->state;
		else if (!fault_kind_has_dose(order->kind))
			member->draining = true;
		else if (!give_dose(after, member, &order->dose))
			view_unref(TAKE(after));
	}
	return after;
}

struct dry_run {
	struct supposition supposition;
	struct forecast forecast;
	const struct course *course;
	const struct view *view;
	json_t *root;
};

static json_t *whole(double number)
{
	return json_integer(llround(number));
}

static void append(const struct dry_run *run, const char *list, json_t *item)
{
	json_array_append_new(json_object_get(run->root, list), item);
}

/* A misspelt name would make the drill meaningless. Returns false after answering the request. */
static bool all_live(struct admin_request *request, const struct view *view, const char *names,
		     bool are_regions)
{
	struct span rest = span_str(names), name;
	char why[256];

	while (rest.len && span_cut(&rest, ',', &name)) {
		bool lives = false;

		for (size_t i = 0; !lives && i < view->n_members; i++) {
			const struct view_member *member = &view->members[i];

			lives = member_is_known_live(member) &&
				span_eq(name,
					span_str(are_regions ? member->region : member->name));
		}
		if (lives)
			continue;
		snprintf(why, sizeof(why), "no live member %s \"%.*s\": see `meridianctl status`",
			 are_regions ? "is in the region" : "is named",
			 (int)MIN(name.len, (size_t)VIEW_NAME_MAX), (const char *)name.at);
		admin_fail(request, 404, why);
		return false;
	}
	return true;
}

/* Returns the affected share of one targeted edge. */
static double affected_pct(const struct fault_dose *dose)
{
	if (dose->origins_pct)
		return dose->origins_pct;
	return dose->capacity_cut_pct && !dose->latency_ms && !dose->error_pct
		       ? dose->capacity_cut_pct
		       : 100;
}

static void add_members(const struct dry_run *run)
{
	double all_weight = 0, hit_weight = 0;
	json_int_t n_gtms_left = 0;

	for (size_t i = 0; i < run->view->n_members; i++) {
		const struct view_member *member = &run->view->members[i];
		bool is_hit = suppose_hits(&run->supposition, member);
		bool is_gtm = (member->roles & ROLE_GTM) && !member->n_services;

		if (member_id_equal(&member->id, &run->view->self))
			json_object_set_new(run->root, "gtm", json_string(member->name));
		if (!member_is_known_live(member))
			continue;
		if (is_hit)
			append(run, "members",
			       json_pack("{s:s, s:s, s:s}", "name", member->name, "region",
					 member->region, "role", is_gtm ? "gtm" : "edge"));
		if (is_gtm) {
			append(run, "gtms", json_string(member->name));
			n_gtms_left += !is_hit;
		} else if (!member->draining) {
			all_weight += signs_weight(member);
			hit_weight += is_hit ? signs_weight(member) : 0;
		}
	}
	json_object_set_new(run->root, "gtms_left", json_integer(n_gtms_left));
	json_object_set_new(run->root, "capacity_affected_pct",
			    whole(affected_pct(&run->supposition.order.dose) * hit_weight /
				  fmax(1, all_weight)));
}

static void on_move(const struct forecast_move *move, void *arg)
{
	const struct dry_run *run = arg;
	const struct steer_region_conf *regions = run->course->conf->regions;

	append(run, "moves",
	       json_pack("{s:s, s:s, s:s, s:s, s:o, s:o}", "service", move->service, "clients_of",
			 regions[move->home].name, "from", regions[move->from].name, "to",
			 regions[move->to].name, "share_pct", whole(100 * move->share), "rps",
			 whole(move->rps)));
}

static json_t *region_to_json(const struct dry_run *run, size_t at)
{
	static const char *const keys[N_FORECAST_TIMES][4] = {
		{ "up", "load_rps", "capacity_rps", "full_pct" },
		{ "up_after", "load_after_rps", "capacity_after_rps", "full_after_pct" },
	};
	const struct steer_region_conf *conf = &run->course->conf->regions[at];
	const struct crew *crew = run->course->crews[at].now;
	bool is_there = conf->n_static_addresses, is_doubted = run->view->is_deaf, is_hit = false;

	for (size_t i = 0; i < crew->n; i++) {
		const struct view_member *edge = crew->edges[i];

		is_there |= member_is_known_live(edge);
		is_doubted |= edge->state == MEMBER_SUSPECT ||
			      (member_is_live(edge->state) && edge->remembered);
		is_hit |= suppose_hits(&run->supposition, edge);
	}
	json_t *json = json_pack("{s:s, s:b, s:b}", "region", conf->name, "fresh",
				 is_there && !is_doubted, "targeted", is_hit);
	for (size_t i = 0; i < N_FORECAST_TIMES; i++) {
		const struct forecast_region *region = &run->forecast.regions[i][at];
		double capacity_rps = region->usage.capacity_rps;

		json_object_update_new(
			json, json_pack("{s:b, s:o, s:o?, s:o?}", keys[i][0], region->is_up,
					keys[i][1], whole(region->usage.load_rps), keys[i][2],
					capacity_rps < NO_LIMIT_RPS ? whole(capacity_rps) : NULL,
					keys[i][3],
					region->has_limit ? whole(100 * region->full) : NULL));
	}
	return json;
}

static void add_regions(const struct dry_run *run)
{
	json_int_t n_up = 0, n_left_up = 0;

	for (size_t i = 0; i < run->course->conf->n_regions; i++) {
		append(run, "regions", region_to_json(run, i));
		n_up += run->forecast.regions[FORECAST_NOW][i].is_up;
		n_left_up += run->forecast.regions[FORECAST_AFTER][i].is_up;
	}
	json_object_set_new(run->root, "regions_up", json_integer(n_up));
	json_object_set_new(run->root, "regions_left_up", json_integer(n_left_up));
}

/* The digest is a sum, since GTMs may list their regions in any order. */
static void add_steering(const struct dry_run *run)
{
	const struct steer_conf *conf = run->course->conf;
	uint64_t digest = 0;

	for (size_t i = 0; i < conf->n_names; i++)
		append(run, "names",
		       json_pack("{s:s, s:s, s:I}", "name", conf->names[i].name, "service",
				 conf->names[i].service, "ttl_s",
				 (json_int_t)conf->names[i].ttl_s));
	for (size_t i = 0; i < conf->n_services * conf->n_regions; i++) {
		if (run->course->standings[i].is_up)
			digest += hash_fixed(span_str(conf->services[i / conf->n_regions].name),
					     conf->regions[i % conf->n_regions].name_hash);
	}
	json_object_set_new(run->root, "digest", json_sprintf("%016" PRIx64, digest));
	json_object_set_new(run->root, "cut_off", json_boolean(run->course->is_cut_off));
}

/* Lists each recovering region with the service that needs longest. */
static void add_recovering(const struct dry_run *run, const struct pilot *pilot, mono_t now)
{
	const struct steer_conf *conf = run->course->conf;

	for (size_t region = 0; region < conf->n_regions; region++) {
		struct recovery longest = { 0 };
		const char *service = NULL;

		for (size_t i = 0; i < conf->n_services; i++) {
			const struct recovery left = recovery_left(pilot, i, region, now);

			if (recovery_total_ms(&left) > recovery_total_ms(&longest)) {
				longest = left;
				service = conf->services[i].name;
			}
		}
		if (service)
			append(run, "recovering",
			       json_pack("{s:s, s:s, s:s, s:I}", "region",
					 conf->regions[region].name, "service", service, "state",
					 recovery_state(&longest), "left_ms",
					 (json_int_t)recovery_total_ms(&longest)));
	}
}

static bool read_supposition(struct admin_request *request, const struct view *view,
			     struct supposition *supposition)
{
	supposition->members = admin_query(request, "members");
	supposition->regions = admin_query(request, "region");
	if (!fault_order_of_request(request, &supposition->order))
		return false;
	if (!supposition->members && !supposition->regions && !supposition->order.dose.service[0]) {
		admin_fail(request, 400, "expected a target: region, members or service");
		return false;
	}
	if (!view) {
		admin_fail(request, 404, "this GTM is not in a cluster, so it cannot run drills");
		return false;
	}
	return all_live(request, view, supposition->members, false) &&
	       all_live(request, view, supposition->regions, true) &&
	       all_live(request, view, supposition->order.cut.regions, true);
}

void plan_page_answer(struct admin_request *request, struct pilot *pilot, struct view *view,
		      struct moment moment)
{
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:[], s:[], s:[], s:[], s:[], s:[]}", "members", "gtms",
				 "regions", "moves", "names", "recovering");
	struct dry_run run = { .course = pilot_course(pilot), .view = view, .root = root };

	if (!read_supposition(request, view, &run.supposition))
		return;
	add_members(&run);
	if (json_array_size(json_object_get(root, "members")) == 0) {
		admin_fail(request, 404,
			   "the target has no live edge, or no edge with that service");
		return;
	}
	struct view *after = suppose_view(&run.supposition, view);
	run.forecast = (struct forecast){ .views = { view, after },
					  .service = run.supposition.order.dose.service,
					  .on_move = on_move,
					  .arg = &run };
	if (after && forecast_make(&run.forecast, pilot, moment) == 0) {
		add_regions(&run);
		add_steering(&run);
		add_recovering(&run, pilot, moment.now);
		json_object_set_new(root, "overrides",
				    orders_to_json(pilot_orders(pilot), moment.now));
		admin_say(request, TAKE(root));
	} else {
		admin_fail(request, 500, "out of memory");
	}
	view_unref(after);
}
