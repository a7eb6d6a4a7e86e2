/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_problems: each kind has its line, and a healthy cluster has none.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/json_fields.h"
#include "daemon/problems/cluster_problems.h"

/* JSON with ' for ". */
static json_t *parse(const char *text)
{
	CLEANUP(free_drop) char *copy = strdup(text);

	for (char *at = copy; (at = strchr(at, '\'')); at++)
		*at = '"';
	json_t *json = json_loads(copy, 0, NULL);
	assert_non_null(json);
	return json;
}

static void expect_lines(struct problem_list *list, const char *expected)
{
	CLEANUP(json_drop) json_t *problems = problem_list_to_json(list);
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, SIZE_MAX);
	JSON_EACH (problem, problems)
		buf_printf(&out, "%s\n", string_at(problem, "text"));
	assert_string_equal(buf_text(&out), expected);
}

static void expect(const char *overview_text, size_t n_warnings, const char *expected)
{
	CLEANUP(json_drop) json_t *overview = parse(overview_text);
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	cluster_problems_add_overview(&list, overview, n_warnings);
	expect_lines(&list, expected);
}

static void only_the_first_warnings_are_problems(void **state)
{
	(void)state;
	expect("{'regions':{'eu':{'state':'up'}},'warnings':['a','b']}", 0, "");
	expect("{'warnings':['Zone x is in no cluster','b']}", 1, "Zone x is in no cluster\n");
}

static void a_region_has_one_line_unless_its_services_differ(void **state)
{
	(void)state;
	expect("{'regions':{'eu':{'state':'down','why':'x'},'us':{'state':'degraded','why':'y'}},"
	       "'services':{"
	       "'web':{'regions':{'eu':{'state':'down','why':'x'},'us':{'state':'up'}}},"
	       "'api':{'regions':{'eu':{'state':'down','why':'x'},"
	       "'us':{'state':'down','why':'y'}}}}}",
	       0, "Region eu is down: x\nService api is down in region us: y\n");
}

static void an_overridden_region_has_no_line_of_its_own(void **state)
{
	(void)state;
	expect("{'regions':{'eu':{'state':'drained','why':'x','overridden':true},"
	       "'us':{'state':'down','why':'an operator'}}}",
	       0, "Region us is down: an operator\n");
}

static void overrides_and_drills_are_listed(void **state)
{
	(void)state;
	expect("{'overrides':[{'kind':'drain','region':'eu','service':'web','keeps_pct':75,"
	       "'will_keep_pct':50,'left_s':5400,'reason':'\\u001b[2J'}],"
	       "'services':{'web':{'fail_open':true}},"
	       "'drills':{'drill':{'name':'d','owner':'ana','fault':'kill','target':'us'}}}",
	       0,
	       "No region is up for service web: DNS answers as if all were up (fail open)\n"
	       "Drill d is running, started by ana: kill of us\n"
	       "Service web in region eu is draining: it keeps 75% of its clients, ramping to "
	       "50%; ends in 1h 30m; reason: ?[2J\n");
}

static void members_are_named_unless_they_have_left(void **state)
{
	struct view_member members[] = {
		{ .name = "z", .region = "eu", .roles = ROLE_EDGE, .state = MEMBER_DEAD },
		{ .name = "a", .region = "eu", .roles = ROLE_EDGE, .state = MEMBER_DEAD },
		{ .name = "b",
		  .region = "eu",
		  .roles = ROLE_GTM,
		  .state = MEMBER_ALIVE,
		  .staleness = REPORT_STALE },
		{ .name = "c",
		  .region = "eu",
		  .roles = ROLE_EDGE,
		  .state = MEMBER_LEFT,
		  .draining = true },
		{ .name = "d",
		  .region = "eu",
		  .roles = ROLE_EDGE,
		  .state = MEMBER_ALIVE,
		  .draining = true },
	};
	const struct view view = { .members = members, .n_members = ARRAY_LEN(members) };
	CLEANUP(problem_list_fini) struct problem_list list;

	(void)state;
	problem_list_init(&list);
	cluster_problems_add_view(&list, &view);
	expect_lines(&list, "Edge a in region eu is dead; if it will not return, remove it with "
			    "meridianctl forget (also z)\n"
			    "GTM b in region eu is stale: its health reports have stopped\n"
			    "Edge d in region eu is draining\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_first_warnings_are_problems),
		cmocka_unit_test(a_region_has_one_line_unless_its_services_differ),
		cmocka_unit_test(an_overridden_region_has_no_line_of_its_own),
		cmocka_unit_test(overrides_and_drills_are_listed),
		cmocka_unit_test(members_are_named_unless_they_have_left),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
