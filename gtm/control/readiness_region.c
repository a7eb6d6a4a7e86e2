/* SPDX-License-Identifier: Apache-2.0
 *
 * readiness_region: forecasts the loss of one region, at the present load and at the peak.
 */
#include <math.h>

#include "gtm/control/readiness_priv.h"
#include "gtm/policy/what_if_forecast.h"

#define IDLE_RPS 1e-6 /* so that the clients of an idle service count too */

struct region_loss {
	const struct readiness_round *round;
	const struct steer_conf *conf;
	size_t lost;
	json_t *entry;
	bool is_peak; /* then only the load is checked */
	struct forecast forecast;
	region_set targets; /* that get the lost region's clients */
	struct moved_clients {
		double rps, weight;
		double timed_weight, added_ms; /* of those whose latency is known; a weighted sum */
	} to[STEER_MAX_REGIONS], all;
};

static void add_moved_clients(struct moved_clients *sum, double rps, double weight, double added_ms)
{
	sum->rps += rps;
	sum->weight += weight;
	sum->timed_weight += isnan(added_ms) ? 0 : weight;
	sum->added_ms += isnan(added_ms) ? 0 : weight * added_ms;
}

static void on_loss_move(const struct forecast_move *move, void *arg)
{
	struct region_loss *loss = arg;
	const uint16_t *ms = loss->round->latency.ms[move->home];
	double weight = move->rps + IDLE_RPS * move->share * (move->home == move->from);
	double added_ms = MAX(ms[move->from], ms[move->to]) == UINT16_MAX
				  ? (double)NAN
				  : ms[move->to] - ms[move->from];

	if (move->from != loss->lost || weight <= 0)
		return;
	loss->targets |= region_bit(move->to);
	add_moved_clients(&loss->to[move->to], move->rps, weight, added_ms);
	add_moved_clients(&loss->all, move->rps, weight, added_ms);
}

static void on_loss_fence_down(const char *name, void *arg)
{
	const struct region_loss *loss = arg;

	if (!loss->is_peak)
		readiness_add(loss->entry, READINESS_BLOCKS, "geofence",
			      "A geofence or geolocation rule of %s has no other working region",
			      name);
}

static void on_loss_name_down(const char *name, void *arg)
{
	const struct region_loss *loss = arg;

	if (!loss->is_peak)
		readiness_add(loss->entry, READINESS_BLOCKS, "last_region",
			      "%s has no other region to fail over to", name);
}

/* JSON null unless it is known. */
static json_t *loss_number(bool is_known, double number)
{
	return is_known ? json_integer(llround(number)) : json_null();
}

static json_t *moved_clients_json(const struct moved_clients *moved, double hit_share)
{
	return json_pack("{s:o, s:o, s:o}", "moved_rps", loss_number(true, moved->rps),
			 "added_latency_ms",
			 loss_number(moved->timed_weight > 0,
				     moved->added_ms / fmax(moved->timed_weight, 1e-30)),
			 "cold_cache_rps", loss_number(true, moved->rps * fmin(hit_share, 1)));
}

static json_t *loss_target_json(const struct region_loss *loss, size_t at, double hit_share)
{
	const struct forecast_region *after = &loss->forecast.regions[FORECAST_AFTER][at];
	const char *name = loss->conf->regions[at].name;
	json_t *target = json_pack(
		"{s:s, s:o, s:o, s:o, s:o}", "region", name, "share_pct",
		loss_number(true, 100 * loss->to[at].weight / fmax(loss->all.weight, 1e-30)),
		"load_rps", loss_number(true, after->usage.load_rps), "capacity_rps",
		loss_number(after->usage.capacity_rps < NO_LIMIT_RPS, after->usage.capacity_rps),
		"full_pct", loss_number(after->has_limit, 100 * after->full));

	json_object_update_new(target, moved_clients_json(&loss->to[at], hit_share));
	if (number_at(target, "full_pct") > 100)
		readiness_add(
			loss->entry, READINESS_BLOCKS, loss->is_peak ? "peak_capacity" : "capacity",
			"Region %s, or a service in it, would be at %lld%% of its capacity%s", name,
			number_at(target, "full_pct"), loss->is_peak ? " at the peak" : "");
	if (!after->has_limit && !loss->is_peak)
		readiness_add(loss->entry, READINESS_WARNS, "no_capacity",
			      "Region %s has no capacity configured (node.capacity of edges), so "
			      "it is unknown whether it could take the load",
			      name);
	return target;
}

/* A region that takes none of the lost region's clients may get spillover from one that does. */
static json_t *loss_outcome_json(const struct region_loss *loss, double hit_share)
{
	json_t *outcome = moved_clients_json(&loss->all, hit_share), *targets = json_array();
	double full = -1;

	for (size_t i = 0; i < loss->conf->n_regions; i++) {
		const struct forecast_region *now = &loss->forecast.regions[FORECAST_NOW][i],
					     *after = &loss->forecast.regions[FORECAST_AFTER][i];

		if (!(loss->targets & region_bit(i)) &&
		    after->usage.load_rps < now->usage.load_rps + 1)
			continue;
		json_array_append_new(targets, loss_target_json(loss, i, hit_share));
		full = after->has_limit ? fmax(full, after->full) : full;
	}
	json_object_update_new(outcome, json_pack("{s:o, s:o, s:b}", "full_pct",
						  loss_number(full >= 0, 100 * full), "targets",
						  targets, "ready", flag_at(loss->entry, "ready")));
	return outcome;
}

static int forecast_loss(struct region_loss *loss)
{
	const struct gtm_control *control = loss->round->control;

	loss->forecast =
		(struct forecast){ .views = { control->daemon.view, control->daemon.view },
				   .service = "",
				   .lost_region = loss->conf->regions[loss->lost].name,
				   .demand_rps = loss->is_peak ? loss->round->peak.rps : NULL,
				   .on_move = on_loss_move,
				   .on_fence_down = on_loss_fence_down,
				   .on_name_down = on_loss_name_down,
				   .arg = loss };
	return err_pass(forecast_make(&loss->forecast, control->planner, gtm_now(control)));
}

/* Edges gossip their health, and so do nested names. Other addresses fail only by a probe. */
static bool loss_is_noticed(const struct decision *decision, const struct steer_name_conf *name,
			    size_t region)
{
	const struct steer_conf *conf = decision->conf;
	const struct endpoints *endpoints = steer_name_endpoints(name, region);
	bool is_probed = conf->rules->default_probe ||
			 conf->services[steer_conf_service(conf, name->service)].has_probe;

	if (!endpoints)
		return is_probed || !conf->regions[region].n_static_addresses;
	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		const struct endpoint_options *options = endpoints_options(endpoints, i);

		if (!options->probe && (options->is_unprobed || !is_probed))
			return nested_health_applies(endpoints, decision->targets);
	}
	return true;
}

/* The forecast assumes that the GTM takes the region out of DNS. */
static void check_loss_detection(const struct region_loss *loss)
{
	const struct decision *decision = planner_decision(loss->round->control->planner);

	for (size_t i = 0; i < loss->conf->n_names; i++) {
		const struct steer_name_conf *name = &loss->conf->names[i];

		if (!(steer_name_regions(name) & region_bit(loss->lost)))
			continue;
		const struct site_status *site = &decision_sites(
			decision, steer_conf_service(loss->conf, name->service))[loss->lost];
		if (!site->admits.rest)
			continue;
		if (overrides_for(planner_overrides(loss->round->control->planner), name->service,
				  loss->conf->regions[loss->lost].name,
				  gtm_now(loss->round->control).now)
			    .is_forced_up)
			readiness_add(loss->entry, READINESS_BLOCKS, "undetected",
				      "An override forces the region up for %s, so DNS would not "
				      "fail over",
				      name->name);
		else if (!loss_is_noticed(decision, name, loss->lost))
			readiness_add(loss->entry, READINESS_BLOCKS, "undetected",
				      "%s has an address in the region that no probe checks, so "
				      "DNS would not fail over",
				      name->name);
	}
}

int readiness_check_region(const struct readiness_round *round, size_t lost, json_t *entry)
{
	struct region_loss now = { round, &round->control->config->steering.conf, lost,
				   .entry = entry };
	struct region_loss peak = now;
	const char *name = now.conf->regions[lost].name;
	long long passed_ms = number_at(json_object_get(round->drills, "passed_at_ms"), name);
	int r = forecast_loss(&now);

	peak.is_peak = true;
	if (r == 0 && round->has_higher_peak)
		r = forecast_loss(&peak);
	if (r < 0)
		return err_pass(r);
	check_loss_detection(&now);
	readiness_check_gtms(round, NULL, name, entry);
	readiness_check_edges(round, lost, now.targets | peak.targets, now.forecast.stranded,
			      entry);
	json_object_set_new(entry, "now", loss_outcome_json(&now, round->now.hit_share[lost]));
	json_object_set_new(entry, "peak",
			    round->has_higher_peak
				    ? loss_outcome_json(&peak, round->peak.hit_share[lost])
				    : json_incref(json_object_get(entry, "now")));
	json_object_set_new(entry, "up",
			    json_boolean(now.forecast.regions[FORECAST_NOW][lost].is_up));
	json_object_set_new(entry, "drill_passed_at_ms",
			    loss_number(passed_ms > 0, (double)passed_ms));
	return 0;
}
