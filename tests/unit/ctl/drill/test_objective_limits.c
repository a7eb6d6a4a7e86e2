/* SPDX-License-Identifier: Apache-2.0
 *
 * objectives: limits follow the cluster's settings, unless the file states a number.
 */
#include "tests/unit/ctl/drill/stage.h"

#include "ctl/drill/objective_limits.h"

#define DEFAULT_SETTINGS                                                                           \
	"{'settings': {'ttl_ms': 30000, 'edge': {'origin_down_ms': 6600, 'origin_up_ms': 4400},"   \
	"'timings': {'gossip_ms': 3000, 'failure_detection_ms': 5000, 'rejoin_ms': 6000,"          \
	"'probe_ms': 7000}, 'regions': [{'region': 'us', 'flap_penalty_ms': 999000},"              \
	"{'region': 'eu', 'return_after_ms': 30000, 'slow_start_ms': 90000}]}}"
#define ALL_AUTO                                                                                   \
	"duration: auto\nabort: {errors: auto}\nobjectives: {decided_within: auto, moved_within: " \
	"auto, errors_end_within: auto, availability: auto, recovered_within: auto}\n"

static const struct drill_objectives *derive(struct stage *stage, const char *yaml,
					     const char *change)
{
	char text[512];

	snprintf(text, sizeof(text), STAGE_HEAD STAGE_CLIENTS "%s", yaml);
	stage_read(stage, text);
	assert_int_equal(conf_n_errors(stage->conf), 0);
	stage->drill->other_clients_pct = 50;
	json_change(stage->plan, DEFAULT_SETTINGS);
	json_change(stage->plan, change);
	objectives_derive(stage->drill, stage->plan);
	return &stage->drill->objectives;
}

static void auto_follows_the_settings(void **state)
{
	struct stage *stage = *state;
	const struct drill_objectives *limits = derive(stage, STAGE_KILL ALL_AUTO, "{}");

	assert_int_equal(limits->decided_ms, 8000);
	assert_int_equal(limits->moved_ms, 40000);
	assert_int_equal(limits->errors_end_ms, 40000);
	assert_int_equal(limits->recovered_ms, 165000);
	assert_int_equal(stage->drill->duration_ms, 45000);
	assert_float_equal(limits->availability, 55.5, 0.01);
	assert_float_equal(stage->drill->abort.errors, 75, 0.01);
	assert_true(plan_check(stage->plan, stage->drill, 0));

	limits = derive(stage, STAGE_KILL ALL_AUTO,
			"{'settings': {'ttl_ms': 300000, 'regions': [{'region': 'eu', "
			"'flap_penalty_ms': 20000}]}}");
	assert_int_equal(limits->moved_ms, 310000);
	assert_says(string_at(json_array_get(json_object_get(stage->plan, "objectives"), 4),
			      "derivation"),
		    "flap penalty 20 s + TTL 5 min");
}

static void detection_depends_on_the_fault(void **state)
{
	static const struct {
		const char *yaml;
		int64_t decided_ms;
	} rows[] = {
		{ ALL_AUTO "target: {region: eu}\nfault: {kind: drain}\nramp: 1m", 63000 },
		{ ALL_AUTO "target: {region: eu}\nfault: {kind: port-blackhole}", 10000 },
		{ ALL_AUTO "target: {region: eu, service: web}\nfault: {kind: origins}", 9600 },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(derive(*state, rows[i].yaml, "{}")->decided_ms,
				 rows[i].decided_ms);
}

static void failing_origins_return_by_the_error_settings(void **state)
{
	const char *yaml =
		ALL_AUTO "target: {region: eu, service: web}\nfault: {kind: origin-hang}";

	assert_int_equal(derive(*state, yaml,
				"{'settings': {'error_return': {'hold_ms': 60000, "
				"'longest_hold_ms': 240000, 'steps_ms': 100000}}}")
				 ->recovered_ms,
			 199000);
	/* 5 s remain after the move. Without recovery tests, it would be 56.2. */
	assert_float_equal(derive(*state, yaml, "{}")->availability, 55.6, 0.01);
	assert_int_equal(derive(*state, yaml, "{'settings': {'ttl_ms': 60000}}")->recovered_ms,
			 409000);
}

static void a_stated_number_stays_and_nothing_is_added(void **state)
{
	struct stage *stage = *state;
	const struct drill_objectives *limits =
		derive(stage, STAGE_KILL "objectives: {recovered_within: 90s}", "{}");
	const json_t *rows = json_object_get(stage->plan, "objectives");

	assert_int_equal(limits->recovered_ms, 90000);
	assert_int_equal(stage->drill->duration_ms, 120000);
	assert_int_equal(json_array_size(rows), 1);
	assert_says(string_at(json_array_get(rows, 0), "derivation"),
		    "not derived; the cluster's settings give 165 s");
}

static void the_default_recovery_time_only_grows(void **state)
{
	assert_int_equal(derive(*state, STAGE_KILL, "{}")->recovered_ms, 300000);
	assert_int_equal(
		derive(*state, STAGE_KILL, "{'settings': {'ttl_ms': 300000}}")->recovered_ms,
		435000);
}

static void a_fault_must_outlast_its_derived_objectives(void **state)
{
	struct stage *stage = *state;

	derive(stage, STAGE_KILL "duration: 20s\nobjectives: {moved_within: auto}", "{}");
	assert_false(plan_check(stage->plan, stage->drill, 0));
}

static void only_a_drain_waits_for_keep_alive_clients(void **state)
{
	struct stage *stage = *state;

	derive(stage,
	       "target: {region: eu}\nfault: {kind: drain}\nduration: 5s\nobjectives: "
	       "{recovered_within: 1s}",
	       "{}");
	assert_int_equal(drill_fault_ms(stage->drill), 5000);
	assert_int_equal(stage->drill->max_fault_ms, 3000 + 2 * 30000 + 10000 + 2000 + 5000);
	assert_int_equal(stage->drill->max_return_ms, 159000 + 30000 + 10000);
	derive(stage, "target: {region: eu}\nfault: {kind: drain}\nduration: 10m", "{}");
	assert_int_equal(stage->drill->max_fault_ms, 600000);
	derive(stage, STAGE_KILL "duration: 5s", "{}");
	assert_int_equal(stage->drill->max_fault_ms, 5000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(auto_follows_the_settings),
		STAGED(detection_depends_on_the_fault),
		STAGED(failing_origins_return_by_the_error_settings),
		STAGED(a_stated_number_stays_and_nothing_is_added),
		STAGED(the_default_recovery_time_only_grows),
		STAGED(only_a_drain_waits_for_keep_alive_clients),
		STAGED(a_fault_must_outlast_its_derived_objectives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
