/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/edge_admin_pools: servers changed over the operator's port.
 */
#include "tests/unit/edge/control/admin_ask.h"

/* "server weight by, ..." of the first pool, as the workers hear of it. */
static const char *servers(const struct control_stage *stage)
{
	static char text[1024];
	const struct origin_pool_info *pool = &stage->control->env.origins->pools[0];
	size_t len = 0;

	text[0] = '\0';
	for (size_t i = 0; i < pool->n_origins; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s %u %s", i ? ", " : "",
					pool->origins[i].server, pool->origins[i].weight,
					pool->origins[i].listed_by);
	return text;
}

static void each_change_is_made_or_refused_with_its_reason(void **state)
{
#define LISTED(weight) "127.0.0.1:1 " weight " configuration"
#define OTHER          "127.0.0.1:2 1 configuration"
	static const struct {
		const char *method, *query;
		long status;
		const char *now;
	} rows[] = {
		{ "POST", "pool=app&server=127.0.0.1:3&weight=7", 200,
		  LISTED("1") ", " OTHER ", 127.0.0.1:3 7 operator" },
		{ "POST", "pool=app&server=127.0.0.1:3", 409, NULL },
		{ "POST", "pool=app&server=127.0.0.1", 400, NULL },
		{ "POST", "pool=app&server=127.0.0.1:4&weight=many", 400, NULL },
		{ "POST", "pool=app", 400, NULL },
		{ "POST", "pool=nobody&server=127.0.0.1:3", 404, NULL },
		{ "PUT", "pool=app&server=127.0.0.1:4&weight=2", 404, NULL },
		{ "PUT", "pool=app&server=127.0.0.1:1&weight=5", 200,
		  LISTED("5") ", " OTHER ", 127.0.0.1:3 7 operator" },
		{ "DELETE", "pool=app&server=127.0.0.1:3", 200, LISTED("5") ", " OTHER },
		{ "DELETE", "pool=app&server=127.0.0.1:3", 404, NULL },
		{ "DELETE", "pool=app&server=127.0.0.1:1", 200, OTHER },
		{ "PUT", "pool=app&server=127.0.0.1:1&weight=5", 404, NULL },
		{ "PUT", "pool=app&server=127.0.0.1:1&reset=1", 200, LISTED("1") ", " OTHER },
	};
	struct control_stage stage;
	struct direct_response answer;

	(void)state;
	control_stage_open(&stage, control_stage_usual);
	EDGE_LOOP_UNTIL(stage.loop, stage.control->daemon.phase == DAEMON_SERVING);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		char path[256];
		snprintf(path, sizeof(path), "/pools?%s", rows[i].query);
		ask(&stage, rows[i].method, path, true, &answer);
		assert_int_equal(answer.status, rows[i].status);
		if (rows[i].now)
			EDGE_LOOP_UNTIL(stage.loop, strcmp(servers(&stage), rows[i].now) == 0);
		else
			assert_non_null(strstr(answer.body, "error"));
	}
	control_stage_close(&stage);
}

static void changes_outlast_a_reload_and_need_the_socket(void **state)
{
	struct control_stage stage;
	struct direct_response answer;

	(void)state;
	control_stage_open(&stage, control_stage_usual);
	EDGE_LOOP_UNTIL(stage.loop, stage.control->daemon.phase == DAEMON_SERVING);
	ask(&stage, "DELETE", "/pools?pool=app&server=127.0.0.1:2", false, &answer);
	assert_int_equal(answer.status, 403);
	ask(&stage, "DELETE", "/pools?pool=app&server=127.0.0.1:2", true, &answer);
	assert_int_equal(answer.status, 200);
	ask(&stage, "POST", "/pools?pool=app&server=127.0.0.1:3", true, &answer);
	control_stage_reload(&stage);
	assert_string_equal(servers(&stage), LISTED("1") ", 127.0.0.1:3 1 operator");
	ask(&stage, "GET", "/pools", false, &answer);
	assert_non_null(strstr(answer.body, "\"removed\":[\"127.0.0.1:2\"]"));
	control_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_change_is_made_or_refused_with_its_reason),
		cmocka_unit_test(changes_outlast_a_reload_and_need_the_socket),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
