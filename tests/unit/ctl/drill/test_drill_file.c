/* SPDX-License-Identifier: Apache-2.0
 *
 * file: what would not do what its owner expects is refused, at its line.
 */
#include "tests/unit/ctl/drill/stage.h"

static void mistakes_are_told(void **state)
{
	static const char *const rows[][2] = {
		{ "target: {}\nfault: {kind: kill}", "needs a `region`" },
		{ "target: {region: a, members: [b]}\nfault: {kind: kill}", "not both" },
		{ "target: {service: web}\nfault: {kind: kill}", "whole members" },
		{ "target: {region: a, share: 10}\nfault: {kind: kill}", "does not apply" },
		{ "target: {region: a}\nfault: {kind: origins}", "needs a `service`" },
		{ "fault: {kind: kill, errors: 5}\ntarget: {region: a}", "does not apply" },
		{ "fault: {kind: partition}\ntarget: {region: a}", "`from`" },
		{ "fault: {kind: brownout}\ntarget: {region: a}", "needs `latency`" },
		{ "objectives: {moved_within: 2m}\n" STAGE_KILL, "ends before this objective" },
		{ "objectives: {moved_within: soon}\n" STAGE_KILL, "1ms to 3h, or auto" },
		{ "objectives: {recovered_within: 2h}\n" STAGE_KILL, "1s to 1h, or auto" },
		{ "objectives: {availability: nan}\n" STAGE_KILL, "0 to 100, or auto" },
		{ "target: {pick: region, region: a}\nfault: {kind: kill}", "`pick` replaces" },
		{ "target: {region: a}\nfault: {kind: origin-hang}", "needs a `service`" },
		{ "fault: {kind: origin-slow}\ntarget: {service: a}", "needs `latency`" },
		{ "schedule: {days: [monday]}\n" STAGE_KILL, "expected mon" },
	};
	struct stage *stage = *state;
	char yaml[512];

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		snprintf(yaml, sizeof(yaml), "%s\n" STAGE_HEAD STAGE_CLIENTS, rows[i][0]);
		stage_read(stage, yaml);
		assert_int_equal(conf_n_errors(stage->conf), 1);
		assert_says(conf_error_at(stage->conf, 0)->text, rows[i][1]);
		assert_int_equal(conf_error_at(stage->conf, 0)->line, 1);
	}
}

static void no_name_adds_to_an_order(void **state)
{
	struct stage *stage = *state;
	CLEANUP(buf_fini) struct buf query;

	buf_init(&query, 256);
	stage_read(stage, STAGE_HEAD STAGE_CLIENTS
		   "target: {members: [a, b]}\n"
		   "fault: {kind: partition, from: [x, 'y&real=1'], direction: in}");
	drill_add_fault_query(stage->drill, &query);
	drill_add_target_query(stage->drill, &query);
	assert_string_equal(buf_text(&query),
			    "fault=partition&regions=x,y%26real%3D1&direction=in&members=a,b");
}

static void standard_key_names_are_accepted(void **state)
{
	struct stage *stage = *state;

	stage_read(stage, STAGE_HEAD STAGE_CLIENTS
		   "limits: {utilization: 70}\n"
		   "abort: {utilization: 80, observer_timeout: 9s}\n" STAGE_KILL);
	assert_int_equal(conf_n_errors(stage->conf), 0);
	assert_int_equal(stage->drill->limits.utilization, 70);
	assert_int_equal(stage->drill->abort.utilization, 80);
	assert_int_equal(stage->drill->abort.blind_ms, 9000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(mistakes_are_told),
		STAGED(no_name_adds_to_an_order),
		STAGED(standard_key_names_are_accepted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
