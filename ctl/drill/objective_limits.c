/* SPDX-License-Identifier: Apache-2.0
 *
 * objective_limits: a derived time is a sum of upper bounds, so a healthy cluster meets it easily.
 */
#include "ctl/drill/objective_limits.h"

#include <math.h>

#include "core/base/clock.h"
#include "ctl/drill/measurements.h"

enum {
	SAMPLING_MS = 2000, /* a client sends one request per second, and is polled */
	REMOVAL_MS = 1000,  /* until a member learns that its fault has ended */
	HOLD_MS = 5000,     /* the fault outlasts its objectives by this time */
	ABORT_MARGIN_PCT = 25,
	MAX_TEXT_BYTES = 1024,
};

static void add_time_part(json_t *parts, const char *name, int64_t ms)
{
	if (ms > 0)
		json_array_append_new(parts,
				      json_pack("{s:s, s:I}", "name", name, "ms", (json_int_t)ms));
}

static void add_setting(json_t *parts, const char *name, const json_t *settings, const char *key)
{
	add_time_part(parts, name, (uint32_t)number_at(settings, key));
}

/* Stores the sum of `parts` as the derived value of a measure, and returns it. */
static int64_t derive_sum(json_t *derived, const char *measure, json_t *parts)
{
	CLEANUP(buf_fini) struct buf text;
	int64_t sum_ms = 0;

	buf_init(&text, MAX_TEXT_BYTES);
	JSON_EACH (part, parts) {
		buf_printf(&text, "%s%s %s", sum_ms ? " + " : "", string_at(part, "name"),
			   human_ms(real_at(part, "ms")).text);
		sum_ms += number_at(part, "ms");
	}
	json_object_set_new(derived, measure,
			    json_pack("{s:f, s:o, s:s?}", "value", (double)sum_ms, "parts",
				      json_deep_copy(parts), "text", buf_text(&text)));
	return sum_ms;
}

/* Adds the time until the GTMs detect the start or the end of the fault. */
static void add_detection(json_t *parts, const struct drill *drill, const json_t *settings,
			  bool has_ended)
{
	const json_t *timings = json_object_get(settings, "timings");
	const char *gossip_name = has_ended ? "rejoin" : "failure detection";
	const char *gossip_key = has_ended ? "rejoin_ms" : "failure_detection_ms";

	switch ((enum fault_kind)drill->fault.kind) {
	case FAULT_DRAIN:
	case FAULT_BROWNOUT:
	case N_FAULT_KINDS:
		break;
	case FAULT_STOP: /* it begins as a drain, and ends as a kill */
		if (has_ended)
			add_setting(parts, gossip_name, timings, gossip_key);
		break;
	case FAULT_KILL:
	case FAULT_PARTITION:
		add_setting(parts, gossip_name, timings, gossip_key);
		break;
	case FAULT_BLACKHOLE: /* a silent region stays up while probes reach it */
		add_setting(parts, gossip_name, timings, gossip_key);
		add_setting(parts, "probes", timings, "probe_ms");
		break;
	case FAULT_PORT_BLACKHOLE:
		add_setting(parts, "probes", timings, "probe_ms");
		break;
	case FAULT_ORIGINS:
		add_setting(parts, "health checks", json_object_get(settings, "edge"),
			    has_ended ? "origin_up_ms" : "origin_down_ms");
		break;
	case FAULT_ORIGIN_ERRORS:
	case FAULT_ORIGIN_HANG:
	case FAULT_ORIGIN_SLOW:
		add_time_part(parts, "latency", has_ended ? 0 : drill->fault.latency_ms);
		if (!has_ended && drill->fault.kind != FAULT_ORIGIN_ERRORS)
			add_setting(parts, "stall_timeout", json_object_get(settings, "edge"),
				    "stall_timeout_ms");
		if (!has_ended)
			add_setting(parts, "error detection", timings, "error_detection_ms");
		break;
	}
	add_setting(parts, "gossip", timings, "gossip_ms");
}

static bool goes_down(const json_t *plan, const char *name)
{
	JSON_EACH (region, json_object_get(plan, "regions")) {
		if (strcmp(string_at(region, "region"), name) == 0)
			return plan_region_goes_down(region);
	}
	return false;
}

/* Returns the last to recover of the regions that the fault takes down, or NULL. */
static const json_t *slowest_region(const json_t *plan)
{
	const json_t *slowest = NULL;

	JSON_EACH (region, json_object_get(json_object_get(plan, "settings"), "regions")) {
		if (goes_down(plan, string_at(region, "region")) &&
		    (!slowest ||
		     number_at(region, "flap_penalty_ms") > number_at(slowest, "flap_penalty_ms")))
			slowest = region;
	}
	return slowest;
}

/* Adds the time until the GTMs give the target all of its clients again. */
static void add_failback(json_t *parts, const struct drill *drill, const json_t *plan)
{
	const json_t *errors = json_object_get(json_object_get(plan, "settings"), "error_return");
	const json_t *region = slowest_region(plan);
	const int kind = drill->fault.kind;

	if (json_array_size(json_object_get(plan, "switches")))
		add_time_part(parts, "manual failback", DRILL_FAILBACK_HOLD_MS + SAMPLING_MS);
	if (has_number_at(json_object_get(plan, "settings"), "switch_ms"))
		return;
	if (drill_tests_error_steering(drill)) {
		/* A failback attempt during the fault fails, and lengthens the next hold. */
		const bool is_retried = drill_fault_ms(drill) > number_at(errors, "hold_ms");

		add_setting(parts, "errors.hold", errors,
			    is_retried ? "longest_hold_ms" : "hold_ms");
		add_setting(parts, "return steps", errors, "steps_ms");
		return;
	}
	if (kind == FAULT_PORT_BLACKHOLE) /* addresses have a separate, equal penalty */
		add_setting(parts, "flap penalty of the addresses", region, "flap_penalty_ms");
	add_setting(parts, "failback_delay", region, "return_after_ms");
	add_setting(parts, "flap penalty", region, "flap_penalty_ms");
	add_setting(parts, "slow_start", region, "slow_start_ms");
}

static int64_t derive_recovery(json_t *derived, const struct drill *drill, const json_t *plan)
{
	const json_t *settings = json_object_get(plan, "settings");
	CLEANUP(json_drop) json_t *parts = json_array();

	add_time_part(parts, "fault removal", REMOVAL_MS);
	add_detection(parts, drill, settings, true);
	add_failback(parts, drill, plan);
	add_setting(parts, "TTL", settings, "ttl_ms");
	add_time_part(parts, "client timeout", drill->clients.timeout_ms);
	add_time_part(parts, "sampling", SAMPLING_MS);
	return derive_sum(derived, "recovered_ms", parts);
}

/* In the worst case, every client of the target fails until it has moved. */
static double derive_availability(json_t *derived, const struct drill *drill, int64_t moved_ms)
{
	const unsigned share_pct = 100 - drill->other_clients_pct;
	const double fault_ms = (double)drill_fault_ms(drill);
	const double tests_pct = drill_tests_error_steering(drill) ? RECOVERY_TEST_REQUESTS_PCT : 0;
	const double failing_ms =
		fault_ms - fdim(fault_ms, (double)moved_ms) * (1 - tests_pct / 100);
	const double pct = fmax(floor(10 * (100 - share_pct * failing_ms / fault_ms)) / 10, 0.1);

	json_object_set_new(
		derived, "availability_pct",
		json_pack("{s:f, s:o}", "value", pct, "text",
			  json_sprintf("up to %u%% of the clients may fail for %s of %s", share_pct,
				       human_ms(failing_ms).text, human_ms(fault_ms).text)));
	return pct;
}

static void set_if_auto(const char *text, int64_t *value_ms, int64_t derived_ms)
{
	if (drill_is_auto(text))
		*value_ms = derived_ms;
}

static json_t *derive_objectives(struct drill *drill, const json_t *plan)
{
	const json_t *settings = json_object_get(plan, "settings");
	struct drill_objectives *limits = &drill->objectives;
	CLEANUP(json_drop) json_t *parts = json_array();
	json_t *derived = json_object();

	add_time_part(parts, "ramp", drill->ramp_ms);
	add_detection(parts, drill, settings, false);
	add_setting(parts, "switch delay", settings,
		    drill->fault.kind == FAULT_DRAIN || drill->fault.kind == FAULT_STOP
			    ? "drain_switch_ms"
			    : "switch_ms");
	set_if_auto(limits->decided_within, &limits->decided_ms,
		    derive_sum(derived, "decided_ms", parts));
	add_setting(parts, "TTL", settings, "ttl_ms");
	add_time_part(parts, "sampling", SAMPLING_MS);
	const int64_t moved_ms = derive_sum(derived, "moved_ms", parts);
	set_if_auto(limits->moved_within, &limits->moved_ms, moved_ms);
	set_if_auto(limits->errors_end_within, &limits->errors_end_ms,
		    derive_sum(derived, "errors_end_ms", parts));
	const int64_t failover_ms = drill_failover_ms(drill);
	set_if_auto(drill->duration, &drill->duration_ms,
		    MAX(moved_ms, failover_ms) + HOLD_MS - drill->ramp_ms);

	const int64_t recovered_ms = derive_recovery(derived, drill, plan);
	if (!limits->recovered_within)
		limits->recovered_ms = MAX(limits->recovered_ms, recovered_ms);
	set_if_auto(limits->recovered_within, &limits->recovered_ms, recovered_ms);
	if (drill_is_auto(limits->availability_text))
		limits->availability = derive_availability(derived, drill, moved_ms);
	if (drill_is_auto(drill->abort.errors_text))
		drill->abort.errors = fmin(100 - drill->other_clients_pct + ABORT_MARGIN_PCT, 100);
	return derived;
}

/* A drill file's limits are for reconnecting clients, so a drain allows the others more time. */
static void derive_drain_limits(struct drill *drill, json_t *plan)
{
	const json_t *derived = json_object_get(plan, "derived");
	const int64_t lag_ms = plan_keep_alive_lag_ms(plan);
	const double moved_ms = fmax(real_at(json_object_get(derived, "moved_ms"), "value"),
				     (double)drill->ramp_ms + real_at(plan, "ttl_s") * MS_PER_S);
	const double recovered_ms = real_at(json_object_get(derived, "recovered_ms"), "value");
	const int64_t left_ms = MAX((int64_t)moved_ms, drill->objectives.moved_ms) + lag_ms;

	drill->max_fault_ms = MAX(drill_fault_ms(drill), left_ms + HOLD_MS);
	drill->max_return_ms = MAX((int64_t)recovered_ms, drill->objectives.recovered_ms) + lag_ms;
	json_object_set_new(plan, "drain",
			    json_pack("{s:I, s:I}", "max_fault_ms", (json_int_t)drill->max_fault_ms,
				      "max_return_ms", (json_int_t)drill->max_return_ms));
}

void objectives_derive(struct drill *drill, json_t *plan)
{
	if (json_object_get(plan, "settings"))
		json_object_set_new(plan, "derived", derive_objectives(drill, plan));
	drill->max_fault_ms = drill_fault_ms(drill);
	if (drill->fault.kind == FAULT_DRAIN && plan_has_keep_alive(plan))
		derive_drain_limits(drill, plan);
	json_object_set_new(plan, "objectives", objectives_list(drill, plan));
	json_object_set_new(plan, "fault_ms", json_integer(drill_fault_ms(drill)));
}

static void add_derivation(json_t *objective, const json_t *derived)
{
	const double value = real_at(derived, "value");

	json_object_set(objective, "derived_value", json_object_get(derived, "value"));
	json_object_set(objective, "parts", json_object_get(derived, "parts"));
	json_object_set_new(
		objective, "derivation",
		flag_at(objective, "derived")
			? json_sprintf("derived: %s", string_at(derived, "text"))
			: json_sprintf("not derived; the cluster's settings give %s: %s",
				       human_ms(value).text, string_at(derived, "text")));
}

json_t *objectives_list(const struct drill *drill, const json_t *plan)
{
	const struct drill_objectives *limits = &drill->objectives;
	const struct {
		const char *measure, *text, *stated;
		double wanted; /* 0: no objective */
	} rows[] = {
		{ "decided_ms", "all GTMs steer away within", limits->decided_within,
		  (double)limits->decided_ms },
		{ "moved_ms", "95% of traffic moves within", limits->moved_within,
		  (double)limits->moved_ms },
		{ "errors_end_ms", "errors end within", limits->errors_end_within,
		  (double)limits->errors_end_ms },
		{ "availability_pct", "availability is at least", limits->availability_text,
		  limits->availability },
		{ "p99_ms", "p99 latency is at most", NULL, (double)limits->p99_ms },
		{ "recovered_ms", "traffic returns to the baseline within",
		  limits->recovered_within, (double)limits->recovered_ms },
	};
	json_t *objectives = json_array();

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const json_t *derived =
			json_object_get(json_object_get(plan, "derived"), rows[i].measure);
		const bool is_pct = span_ends(span_str(rows[i].measure), SPAN_LIT("_pct"));
		const double wanted = rows[i].wanted;
		const bool is_derived = drill_is_auto(rows[i].stated) ||
					(!rows[i].stated && wanted == real_at(derived, "value"));

		if (wanted <= 0)
			continue;
		json_t *objective = json_pack("{s:s, s:s++, s:f, s:b}", "measure", rows[i].measure,
					      "text", rows[i].text, " ",
					      (is_pct ? human_pct(wanted) : human_ms(wanted)).text,
					      "wanted", wanted, "derived", is_derived);
		if (derived)
			add_derivation(objective, derived);
		json_array_append_new(objectives, objective);
	}
	return objectives;
}
