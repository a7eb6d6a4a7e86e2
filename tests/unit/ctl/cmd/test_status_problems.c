/* SPDX-License-Identifier: Apache-2.0
 *
 * problems: each kind has its line, a healthy cluster has none, and long lists are cut.
 */
#include "tests/unit/ctl/cmd/fixture.h"

#include "ctl/cmd/status_problems.h"

#define OLD                                                                                        \
	"! This list is incomplete: a release before 0.3.0 does not report all problems; upgrade " \
	"the daemon\n"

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

static void expect(const char *status_text, const char *overview_text, const char *expected)
{
	CLEANUP(json_drop) json_t *status = parse(status_text);
	CLEANUP(json_drop) json_t *overview = overview_text ? parse(overview_text) : NULL;
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, COMMAND_MAX_OUTPUT_BYTES);
	CLEANUP(json_drop) json_t *problems = status_problems_get(status, overview);
	status_problems_print_verdict(&out, problems);
	status_problems_print(&out, problems, false);
	assert_string_equal(buf_text(&out), expected);
}

static void stopped_members_and_standalone_daemons_are_no_problem(void **state)
{
	(void)state;
	expect("{'view':{'members':[{'state':'alive'},{'state':'left','draining':true}]}}",
	       "{'regions':{'eu':{'state':'up'}}}", "ATTENTION: 1 problem\n" OLD);
	expect("{}", "{'warnings':['This member is in no cluster.']}",
	       "ATTENTION: 1 problem\n" OLD);
	expect("{}", NULL,
	       "ATTENTION: 1 problem\n"
	       "! The state of the regions is unknown: the request for it failed\n");
}

static void a_region_has_one_line_unless_its_services_differ(void **state)
{
	(void)state;
	expect("{}",
	       "{'regions':{'eu':{'state':'down','why':'x'},'us':{'state':'degraded','why':'y'}},"
	       "'services':{"
	       "'web':{'regions':{'eu':{'state':'down','why':'x'},'us':{'state':'up'}}},"
	       "'api':{'regions':{'eu':{'state':'down','why':'x'},"
	       "'us':{'state':'down','why':'y'}}}}}",
	       "ATTENTION: 3 problems\n"
	       "! Region eu is down: x\n"
	       "! Service api is down in region us: y\n" OLD);
}

static void overrides_and_drills_are_listed_as_plain_text(void **state)
{
	(void)state;
	expect("{}",
	       "{'overrides':[{'kind':'drain','region':'eu','service':'web','keeps_pct':75,"
	       "'will_keep_pct':50,'left_s':5400,'reason':'\\u001b[2J'}],'services':{'web':{'fail_"
	       "open':true}},"
	       "'drills':{'drill':{'name':'d','owner':'ana','fault':'kill','target':'us'}}}",
	       "ATTENTION: 4 problems\n"
	       "! No region is up for service web: DNS answers as if all were up (fail open)\n" OLD
	       "! Drill d is running, started by ana: kill of us\n"
	       "! Service web in region eu is draining: it keeps 75% of its clients, ramping to "
	       "50%; ends in 1h 30m; reason: ?[2J\n");
}

static void members_are_named(void **state)
{
	(void)state;
	expect("{'view':{'members':["
	       "{'name':'z','region':'eu','roles':['edge'],'state':'dead'},"
	       "{'name':'a','region':'eu','roles':['edge'],'state':'dead'},"
	       "{'name':'b','region':'eu','roles':['gtm'],'state':'alive','stale':true},"
	       "{'name':'c','state':'alive','services':[{'name':'web','health':'down'}]}]}}",
	       "{}",
	       "ATTENTION: 4 problems\n"
	       "! Edge a in region eu is dead; if it will not return, remove it with meridianctl "
	       "forget (also z)\n"
	       "! GTM b in region eu is stale: its health reports have stopped\n"
	       "! Edge c reports service web as down: see meridianctl pool list --at c\n" OLD);
}

static void an_edge_reports_its_origins_and_certificates(void **state)
{
	(void)state;
	expect("{'node':'e','region':'eu','draining':true,'pools':[{'name':'app','unresolved':1,"
	       "'origins':[{'server':'a:1','health':'down','reason':'x after 3 ms: "
	       "y'},{'health':'up'},"
	       "{'server':'c:1','health':'up','ejected':{'reason':'5xx'}}]}],'certificates':{"
	       "'now':10,'served':[{'name':'old','expires_at':9},{'name':'new','expires_at':99}]}}",
	       "{}",
	       "ATTENTION: 6 problems\n"
	       "! Certificate old expired at 1970-01-01 00:00 UTC: renew it [critical]\n"
	       "! Origin a:1 in pool app is down: x: y\n"
	       "! Origin c:1 in pool app is ejected: 5xx\n"
	       "! Pool app has server names that do not resolve: 1\n" OLD
	       "! Edge e in region eu is draining\n");
}

static void only_a_daemons_empty_list_is_ok(void **state)
{
	(void)state;
	expect("{}", "{'problems':[]}", "OK: no problems found\n");
	expect("{}", "{'problems':[{'text':'\\u001b'}]}", "ATTENTION: 1 problem\n! ?\n");
	expect("{}", "{'problems':null}", "ATTENTION: 1 problem\n" OLD);
}

static void a_long_list_is_cut_unless_all_is_wanted(void **state)
{
	CLEANUP(json_drop) json_t *problems = json_array();
	CLEANUP(buf_fini) struct buf out;

	(void)state;
	for (int i = 0; i < 25; i++)
		json_array_append_new(
			problems,
			json_pack("{s:o, s:s}", "text", json_sprintf("m%d", i), "kind", "member"));
	buf_init(&out, COMMAND_MAX_OUTPUT_BYTES);
	status_problems_print(&out, problems, false);
	assert_non_null(strstr(buf_text(&out), "! m9\n! ... and 15 more of the kind member"));
	buf_reset(&out);
	status_problems_print(&out, problems, true);
	assert_non_null(strstr(buf_text(&out), "! m24\n"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stopped_members_and_standalone_daemons_are_no_problem),
		cmocka_unit_test(a_region_has_one_line_unless_its_services_differ),
		cmocka_unit_test(overrides_and_drills_are_listed_as_plain_text),
		cmocka_unit_test(members_are_named),
		cmocka_unit_test(an_edge_reports_its_origins_and_certificates),
		cmocka_unit_test(only_a_daemons_empty_list_is_ok),
		cmocka_unit_test(a_long_list_is_cut_unless_all_is_wanted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
