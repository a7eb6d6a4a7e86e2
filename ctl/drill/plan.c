/* SPDX-License-Identifier: Apache-2.0
 *
 * plan: a check reports its finding even when it passes.
 */
#include "ctl/drill/plan.h"

#include <stdio.h>

#include "core/base/clock.h"

enum { MIN_BASELINE_MS = 5000, MAX_BASELINE_MS = 3600 * 1000 };

static bool rows_have(const json_t *rows, const char *key, const char *value)
{
	JSON_EACH (row, rows) {
		if (strcmp(string_at(row, key), value) == 0)
			return true;
	}
	return false;
}

bool plan_targets(const json_t *plan, const char *member)
{
	return rows_have(json_object_get(plan, "members"), "name", member);
}

bool plan_targets_edges(const json_t *plan)
{
	return rows_have(json_object_get(plan, "members"), "role", "edge");
}

/* Edges close a connection within two TTLs plus 10 s. Any client may need the first TTL. */
int64_t plan_keep_alive_lag_ms(const json_t *plan)
{
	return MS_PER_S * ((int64_t)(uint32_t)number_at(plan, "ttl_s") + 10);
}

int64_t plan_baseline_ms(const json_t *plan, const struct drill *drill)
{
	const int64_t two_ttls_ms = 2 * MS_PER_S * (uint32_t)number_at(plan, "ttl_s");

	return drill->baseline_ms ? drill->baseline_ms
				  : MIN(MAX(two_ttls_ms, MIN_BASELINE_MS), MAX_BASELINE_MS);
}

__attribute__((format(printf, 4, 5))) static void add_check(json_t *plan, const char *check,
							    bool is_ok, const char *fmt, ...)
{
	json_t *row = json_pack("{s:s, s:b}", "check", check, "ok", is_ok);
	va_list args;

	va_start(args, fmt);
	json_object_set_new(row, "text", json_vsprintf(fmt, args));
	va_end(args);
	json_array_append_new(json_object_get(plan, "checks"), row);
}

static void check_no_conflict(json_t *plan)
{
	const json_t *lease = json_object_get(plan, "lease");
	const json_t *other = json_object_get(lease, "drill");
	const json_t *incident = json_object_get(lease, "incident");

	if (!flag_at(lease, "allowed"))
		add_check(plan, "allowed", false,
			  "%s does not allow drills; set `drills.allow: true` there and reload",
			  string_at(plan, "gtm"));
	if (json_is_object(other))
		add_check(plan, "alone", false,
			  "the drill %s (owner: %s) is running; wait for it or abort it",
			  string_at(other, "name"), string_at(other, "owner"));
	else
		add_check(plan, "alone", true, "no other drill is running");
	if (json_is_object(incident))
		add_check(plan, "incident", false, "an incident is open: %s",
			  string_at(incident, "reason"));
	else
		add_check(plan, "incident", true, "no incident is open");
}

static void check_in_schedule(json_t *plan, const struct drill_schedule *schedule, time_t wall_s)
{
	struct tm now;
	char text[32];

	gmtime_r(&wall_s, &now);
	strftime(text, sizeof(text), "%a %H:%M", &now);
	const bool is_after = (uint32_t)now.tm_hour >= schedule->from_hour;
	const bool is_before = (uint32_t)now.tm_hour < schedule->until_hour;
	const bool is_ok = (schedule->weekdays >> now.tm_wday & 1) &&
			   (schedule->from_hour <= schedule->until_hour ? is_after && is_before
									: is_after || is_before);
	add_check(plan, "schedule", is_ok, "%s UTC is %s the schedule", text,
		  is_ok ? "within" : "outside");
}

/* Passes if the {member: reason} object at `key` is empty. */
static void check_no_members(json_t *plan, const char *check, const char *key, const char *ok_text)
{
	json_t *members = json_object_get(plan, key), *why;
	const char *member;

	json_object_foreach (members, member, why)
		add_check(plan, check, false, "%s: %s", member, string_at(members, member));
	if (json_object_size(members) == 0)
		add_check(plan, check, true, "%s", ok_text);
}

static void check_fresh_health(json_t *plan)
{
	if (flag_at(plan, "cut_off")) {
		add_check(plan, "fresh", false, "%s has lost contact with most regions",
			  string_at(plan, "gtm"));
		return;
	}
	JSON_EACH (region, json_object_get(plan, "regions")) {
		if (flag_at(region, "targeted") && !flag_at(region, "up")) {
			add_check(plan, "fresh", false, "%s is already down",
				  string_at(region, "region"));
			return;
		}
		if (flag_at(region, "up") && !flag_at(region, "fresh")) {
			add_check(plan, "fresh", false,
				  "some edges of %s are suspect or have not reported",
				  string_at(region, "region"));
			return;
		}
	}
	add_check(plan, "fresh", true, "all regions that are up have current health data");
}

/* The dry run uses each region's current state, so it would rely on one that is draining. */
static void check_drains(json_t *plan)
{
	JSON_EACH (override, json_object_get(plan, "overrides")) {
		if (number_at(override, "will_keep_pct") < number_at(override, "keeps_pct")) {
			add_check(plan, "drains", false,
				  "%s is being drained, from %lld%% to %lld%%; wait until the "
				  "drain's "
				  "ramp ends",
				  string_at(override, "region"), number_at(override, "keeps_pct"),
				  number_at(override, "will_keep_pct"));
			return;
		}
	}
	add_check(plan, "drains", true, "no region is being drained");
}

/* A region that is still recovering would distort the baseline, and could not take the load. */
static void check_recovering(json_t *plan)
{
	const json_t *recovering = json_object_get(plan, "recovering");

	JSON_EACH (region, recovering)
		add_check(plan, "recovered", false,
			  "%s is %s (service %s): it gets all of its clients in about %s",
			  string_at(region, "region"), string_at(region, "state"),
			  string_at(region, "service"), human_at(region, "left_ms").text);
	if (recovering && json_array_size(recovering) == 0)
		add_check(plan, "recovered", true,
			  "no region is in slow start or waiting to return");
}

/* The end of the fault would trivially meet an objective that is due later. */
static void check_fault_duration(json_t *plan, const struct drill *drill)
{
	const int64_t longest_ms = drill_failover_ms(drill);

	if (longest_ms >= drill_fault_ms(drill))
		add_check(plan, "duration", false,
			  "the fault lasts %s, but a derived objective allows %s: raise "
			  "`duration`, or "
			  "set it to auto",
			  human_ms((double)drill_fault_ms(drill)).text,
			  human_ms((double)longest_ms).text);
}

static void check_headroom(json_t *plan, const struct drill *drill)
{
	const char *fullest = NULL;
	long long full_pct = -1;

	JSON_EACH (region, json_object_get(plan, "regions")) {
		const char *name = string_at(region, "region");

		if (!span_eq(span_str(name), span_str(drill->target.region)) &&
		    has_number_at(region, "full_after_pct") &&
		    number_at(region, "full_after_pct") > full_pct) {
			fullest = name;
			full_pct = number_at(region, "full_after_pct");
		}
	}
	if (fullest)
		add_check(plan, "headroom", full_pct <= drill->limits.utilization,
			  "the busiest region, %s, would be at %lld%% utilization "
			  "(limits.utilization: "
			  "%u)",
			  fullest, full_pct, drill->limits.utilization);
	else
		add_check(plan, "headroom", true,
			  "utilization is unknown because no edge reports a capacity");
}

static void check_blast_radius(json_t *plan, const struct drill_limits *limits)
{
	const long long n_up = number_at(plan, "regions_left_up");
	const long long capacity_pct = number_at(plan, "capacity_affected_pct");
	const long long n_gtms = number_at(plan, "gtms_left");
	const json_t *fenced = json_object_get(plan, "geofences_down");
	const char *first_fenced = json_string_value(json_array_get(fenced, 0));
	unsigned n_regions = 0;

	JSON_EACH (region, json_object_get(plan, "regions"))
		n_regions += flag_at(region, "targeted");
	add_check(plan, "regions", n_regions <= limits->regions,
		  "regions affected: %u (limits.regions: %u)", n_regions, limits->regions);
	add_check(plan, "regions_up", n_up >= limits->regions_up,
		  "regions that stay up: %lld (limits.regions_up: %u)", n_up, limits->regions_up);
	add_check(plan, "capacity", capacity_pct <= limits->capacity,
		  "capacity affected: %lld%% (limits.capacity: %u)", capacity_pct,
		  limits->capacity);
	add_check(plan, "gtms", n_gtms > 0, "GTMs that stay up: %lld", n_gtms);
	if (first_fenced)
		add_check(plan, "geofences", json_array_size(fenced) <= limits->geofences,
			  "names whose geofence or geolocation rule loses its last region, so that "
			  "DNS cannot move its clients: %zu, such as %s (limits.geofences: %u)",
			  json_array_size(fenced), first_fenced, limits->geofences);
}

/* A switch outlasts the fault, so the drill file must ask for it. */
static void check_switches(json_t *plan, const struct drill *drill)
{
	const json_t *switches = json_object_get(plan, "switches");

	JSON_EACH (one, switches)
		add_check(plan, "failback", drill->failback,
			  "%s (failback: manual) %s switch from %s to %s; %s",
			  string_at(one, "name"), flag_at(one, "certain") ? "would" : "may",
			  string_at(one, "from"), string_at(one, "to"),
			  drill->failback ? "the drill moves its clients back after the fault"
					  : "set `failback: true` in the drill file, or choose "
					    "another target");
	if (drill->failback && json_array_size(switches) == 0)
		add_check(plan, "failback", true,
			  "the fault switches no name with `failback: manual`, so the drill tests "
			  "only automatic failback");
}

/* A warning, since such a drill is how a database failover is practised. The synthetic clients may
 * not write, and then the drill's abort rules do not notice. */
static void check_primaries(json_t *plan)
{
	json_t *checks = json_object_get(plan, "checks");

	JSON_EACH (primary, json_object_get(plan, "primaries_hit")) {
		add_check(plan, "primary", true,
			  "%s is the primary of service %s: the fault delays or fails real writes, "
			  "also of clients in other regions, and Meridian promotes no database",
			  string_at(primary, "region"), string_at(primary, "name"));
		json_object_set_new(json_array_get(checks, json_array_size(checks) - 1), "warning",
				    json_true());
	}
}

static void check_observer(json_t *plan, const struct drill_observer *observer)
{
	if (observer->member && plan_targets(plan, observer->member))
		add_check(plan, "observers", false,
			  "observer %s runs on %s, which is a target; choose another member",
			  observer->name, observer->member);
	for (size_t i = 0; i < observer->n_regions; i++) {
		if (!rows_have(json_object_get(plan, "regions"), "region", observer->regions[i]))
			add_check(plan, "observers", false,
				  "observer %s lists an unknown region: %s", observer->name,
				  observer->regions[i]);
	}
}

static const char *first_failed_check(const json_t *plan)
{
	JSON_EACH (check, json_object_get(plan, "checks")) {
		if (!flag_at(check, "ok"))
			return string_at(check, "text");
	}
	return NULL;
}

bool plan_check(json_t *plan, const struct drill *drill, int64_t wall_s)
{
	if (json_object_set_new(plan, "checks", json_array()) < 0)
		return false;
	check_no_conflict(plan);
	check_in_schedule(plan, &drill->schedule, wall_s);
	check_fresh_health(plan);
	check_drains(plan);
	check_recovering(plan);
	check_fault_duration(plan, drill);
	check_no_members(plan, "agreed", "dissent", "all GTMs agree on which regions are up");
	check_no_members(plan, "willing", "refusals", "all targets and observers accept the drill");
	check_blast_radius(plan, &drill->limits);
	check_headroom(plan, drill);
	check_switches(plan, drill);
	check_primaries(plan);
	for (size_t i = 0; i < drill->n_observers; i++)
		check_observer(plan, &drill->observers[i]);
	return !first_failed_check(plan);
}

const char *plan_recheck(json_t *plan, const struct drill *drill, int64_t wall_s)
{
	if (json_object_set_new(plan, "checks", json_array()) < 0)
		return "out of memory";
	check_in_schedule(plan, &drill->schedule, wall_s);
	check_fresh_health(plan);
	check_drains(plan);
	check_recovering(plan);
	check_blast_radius(plan, &drill->limits);
	check_headroom(plan, drill);
	check_switches(plan, drill);
	return first_failed_check(plan);
}
