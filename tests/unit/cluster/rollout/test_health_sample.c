/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of cluster/rollout/health_sample.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/rollout/health_sample.h"

static void a_full_report_with_long_names_survives_json(void **state)
{
	CLEANUP(health_sample_fini)
	struct health_sample sample = { 0 }, before = { 0 }, now = { 0 };
	CLEANUP(buf_fini) struct buf text;
	const uint64_t many = UINT64_C(999999999999);
	char name[128];

	(void)state;
	buf_init(&text, HEALTH_REPORT_MAX_BYTES);
	for (int i = 0; i < HEALTH_MAX_ROWS; i++) {
		snprintf(name, sizeof(name), "%0100d\n", i);
		struct health_row *row = health_sample_add(&sample, ROW_SERVICE, span_str(name));
		row->counts =
			(struct health_counts){ many + (uint64_t)i, { many, many, many, many } };
		row->health = row->worst = HEALTH_DEGRADED;
	}
	assert_null(health_sample_add(&sample, ROW_POOL, SPAN_LIT("one too many")));
	CLEANUP(json_drop) json_t *json = health_report_json(&sample, &sample);
	json_into(&text, json);
	assert_true(health_report_parse(buf_span(&text), &before, &now));
	assert_int_equal(now.n_rows, HEALTH_MAX_ROWS);
	const struct health_row *last = health_sample_find(&now, ROW_SERVICE, span_str(name));
	assert_int_equal(last->counts.total, many + HEALTH_MAX_ROWS - 1);
	assert_int_equal(last->worst, HEALTH_DEGRADED);
}

static bool rows_parse(const char *rows)
{
	CLEANUP(health_sample_fini) struct health_sample before = { 0 }, now = { 0 };
	char text[512];

	snprintf(text, sizeof(text),
		 "{'before':{'ms':0,'draining':false,'rows':[]},"
		 "'now':{'ms':1,'draining':true,'rows':[%.300s]}}",
		 rows);
	for (char *quote; (quote = strchr(text, '\''));)
		*quote = '"';
	return health_report_parse(span_str(text), &before, &now);
}

static void invalid_rows_are_refused(void **state)
{
	(void)state;
	assert_true(rows_parse("['pool','a','up','down',1,0,0,0,0]"));
	assert_true(rows_parse("['later','a','up','up'],['pool','a','up','up',1,0,0,0,0,7]"));
	assert_false(rows_parse("['pool','a','up','up',1,0,0,0]"));
	assert_false(rows_parse("['pool','a','up','up',-1,0,0,0,0]"));
	assert_false(rows_parse("['pool','a','up','up',1.5,0,0,0,0]"));
	assert_false(rows_parse("['pool','a','up','up',9007199254740993,0,0,0,0]"));
	assert_false(rows_parse("['pool','a','fine','up',1,0,0,0,0]"));
	assert_false(rows_parse("['pool','a\\u001b','up','up',1,0,0,0,0]"));
	assert_false(rows_parse("['http','a','up','up',1,0,0,0,0]"));
	assert_false(rows_parse("['tcp','','up','up',1,0,0,0,0],['tcp','','up','up',1,0,0,0,0]"));
}

static void counters_of_a_restarted_member_count_from_zero(void **state)
{
	CLEANUP(health_sample_fini) struct health_sample base = { 0 }, now = { 0 }, period = { 0 };

	(void)state;
	health_sample_add(&base, ROW_TLS, SPAN_NONE)->counts = (struct health_counts){ 10, { 2 } };
	health_sample_add(&now, ROW_TLS, SPAN_NONE)->counts = (struct health_counts){ 15, { 3 } };
	health_sample_add(&base, ROW_TCP, SPAN_NONE)->counts = (struct health_counts){ 90, { 9 } };
	health_sample_add(&now, ROW_TCP, SPAN_NONE)->counts = (struct health_counts){ 4, { 4 } };
	assert_int_equal(health_sample_since(&now, &base, &period), 0);
	assert_int_equal(period.rows[0].counts.total, 5);
	assert_int_equal(period.rows[0].counts.failed[0], 1);
	assert_int_equal(period.rows[1].counts.failed[0], 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_full_report_with_long_names_survives_json),
		cmocka_unit_test(invalid_rows_are_refused),
		cmocka_unit_test(counters_of_a_restarted_member_count_from_zero),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
