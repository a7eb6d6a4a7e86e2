/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/discover: what is believed of a source, and what stays.
 */
#include "tests/unit/edge/discover/discover_stage.h"

static const struct origin_conf servers[] = {
	{ .address = "a:1", .weight = 1 },
	{ .address = "b:1", .weight = 1, .zone = "z" },
	{ .address = "a:1", .weight = 9 },
	{ .address = "c:1", .weight = 1, .backup = true },
};

/* A source that says nothing by itself: the tests speak for it. */
static void stage_open(struct discover_stage *stage, uint32_t min_servers,
		       const struct origin_conf *known, size_t n)
{
	const struct discover_conf conf = { .set = true,
					    .min_servers = min_servers,
					    .file = "/nonexistent/list.yaml" };

	discover_stage_open(stage, &conf);
	discover_stage_start(stage, known, n);
	EDGE_LOOP_UNTIL(stage->loop, stage->n_changes == 1);
}

static void list_is_copied(void **state)
{
	struct discover_stage stage;
	size_t n;

	(void)state;
	stage_open(&stage, 1, NULL, 0);
	discover_publish(stage.discover, servers, 4);
	EDGE_LOOP_UNTIL(stage.loop, stage.n_changes == 2);
	assert_string_equal(discover_stage_text(&stage), "a:1 b:1 a:1 c:1");
	const struct origin_conf *heard = discover_servers(stage.discover, &n);
	assert_int_equal(heard[0].weight, 1);
	assert_string_equal(heard[1].zone, "z");
	assert_true(heard[3].backup);
	discover_stage_close(&stage);
}

static void same_list_again_is_no_change(void **state)
{
	struct discover_stage stage;

	(void)state;
	stage_open(&stage, 1, NULL, 0);
	discover_publish(stage.discover, servers, 2);
	discover_publish(stage.discover, servers, 2);
	loop_turn(stage.loop, 0);
	assert_int_equal(stage.n_changes, 2);
	discover_publish(stage.discover, servers, 2);
	loop_turn(stage.loop, 0);
	assert_int_equal(stage.n_changes, 2);
	discover_stage_close(&stage);
}

static void short_list_changes_nothing_while_a_longer_one_is_known(void **state)
{
	static const struct {
		uint32_t min_servers;
		size_t n_known, n_told, n_now;
		bool trouble;
	} rows[] = {
		{ 1, 2, 0, 2, true },                         /* a registry that was wiped */
		{ 1, 2, 1, 1, false }, { 0, 2, 0, 0, false }, /* it is said that this may be */
		{ 2, 2, 1, 2, true },  { 3, 1, 2, 2, true }, /* too few, and more than there were */
		{ 1, 0, 0, 0, true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct discover_stage stage;
		size_t n;
		stage_open(&stage, rows[i].min_servers, servers, rows[i].n_known);
		discover_publish(stage.discover, servers, rows[i].n_told);
		discover_servers(stage.discover, &n);
		assert_int_equal(n, rows[i].n_now);
		assert_int_equal(discover_report(stage.discover).error[0] != '\0', rows[i].trouble);
		discover_stage_close(&stage);
	}
}

static void failure_leaves_the_last_list_and_its_reason_until_the_next_answer(void **state)
{
	struct discover_stage stage;

	(void)state;
	stage_open(&stage, 1, servers, 2);
	assert_true(discover_answered(stage.discover));
	assert_string_equal(discover_stage_text(&stage), "a:1 b:1");
	discover_fail(stage.discover, "it is %s", "gone");
	assert_string_equal(discover_stage_text(&stage), "a:1 b:1");
	assert_string_equal(discover_report(stage.discover).error, "it is gone");
	assert_string_equal(discover_report(stage.discover).source, "file");
	discover_publish(stage.discover, servers, 1);
	assert_string_equal(discover_report(stage.discover).error, "");
	discover_stage_close(&stage);
}

/* Only a stored revision can have both. The stage has no HTTP client to connect with. */
static void a_registry_with_tls_is_not_queried_in_clear(void **state)
{
	const char *endpoints[] = { "http://127.0.0.1:1" };
	const struct discover_conf conf = { .set = true,
					    .etcd = { .set = true,
						      .endpoints = endpoints,
						      .n_endpoints = 1,
						      .prefix = "/",
						      .tls.ca = "ca.pem" } };
	struct discover_stage stage;

	(void)state;
	discover_stage_open(&stage, &conf);
	discover_stage_start(&stage, NULL, 0);
	EDGE_LOOP_UNTIL(stage.loop, discover_answered(stage.discover));
	assert_non_null(strstr(discover_report(stage.discover).error, "in clear"));
	discover_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_registry_with_tls_is_not_queried_in_clear),
		cmocka_unit_test(list_is_copied),
		cmocka_unit_test(same_list_again_is_no_change),
		cmocka_unit_test(short_list_changes_nothing_while_a_longer_one_is_known),
		cmocka_unit_test(failure_leaves_the_last_list_and_its_reason_until_the_next_answer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
