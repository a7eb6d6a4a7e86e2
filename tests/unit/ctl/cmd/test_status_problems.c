/* SPDX-License-Identifier: Apache-2.0
 *
 * problems: each kind has its line, a healthy cluster has none, and long lists are cut.
 */
#include "tests/unit/ctl/cmd/fixture.h"

#include "ctl/cmd/status_problems.h"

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
	problems_print(&out, status, overview, false);
	assert_string_equal(buf_text(&out), expected);
}

static void stopped_members_and_standalone_daemons_are_no_problem(void **state)
{
	(void)state;
	expect("{'view':{'members':[{'state':'alive'},{'state':'left','draining':true}]}}",
	       "{'regions':{'eu':{'state':'up'}}}", "OK: no problems found\n");
	expect("{}", "{'warnings':['This member is in no cluster.']}", "OK: no problems found\n");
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
	       "ATTENTION: 2 problems\n"
	       "! Region eu is down: x\n"
	       "! Service api is down in region us: y\n");
}

static void overrides_and_drills_are_listed_as_plain_text(void **state)
{
	(void)state;
	expect("{}",
	       "{'overrides':[{'kind':'drain','region':'eu','service':'web','keeps_pct':75,"
	       "'will_keep_pct':50,'left_s':5400,'reason':'\\u001b[2J'}],'services':{'web':{'fail_"
	       "open':true}},"
	       "'drills':{'drill':{'name':'d','owner':'ana','fault':'kill','target':'us'}}}",
	       "ATTENTION: 3 problems\n"
	       "! Drill d is running, started by ana: kill of us\n"
	       "! No region is up for service web: DNS answers as if all were up (fail open)\n"
	       "! Service web in region eu is draining: it keeps 75% of its clients, ramping to "
	       "50%; ends in 1h 30m; reason: ?[2J\n");
}

static void members_are_named(void **state)
{
	(void)state;
	expect("{'view':{'regional':true,'members':["
	       "{'name':'a','region':'eu','roles':['edge'],'state':'dead'},"
	       "{'name':'b','region':'eu','roles':['edge'],'state':'alive','stale':true},"
	       "{'name':'c','state':'alive','services':[{'name':'api','health':'degraded'},"
	       "{'name':'web','health':'down','origins':2,'origins_up':0}]},"
	       "{'name':'d','state':'alive','services':[{'name':'web','health':'up','origins':3,'"
	       "origins_up':2}]}]}}",
	       "{'gtms':{'g':'dead','h':'alive'}}",
	       "ATTENTION: 5 problems\n"
	       "! GTM g is dead\n"
	       "! Edge a in region eu is dead; if it will not return, remove it with meridianctl "
	       "forget\n"
	       "! Edge b in region eu is stale: its health reports have stopped\n"
	       "! Edge c reports service web as down, with 2 of 2 origins down (2 services "
	       "affected): see meridianctl pool list --at c\n"
	       "! Edge d reports service web as up, with 1 of 3 origins down: see meridianctl pool "
	       "list --at d\n");
}

static void an_edge_reports_its_origins_and_certificates(void **state)
{
	(void)state;
	expect("{'node':'e','draining':true,'pools':[{'name':'app','unresolved':1,'origins':["
	       "{'server':'a:1','health':'down','reason':'refused'},{'server':'b:1','health':'up'},"
	       "{'server':'c:1','health':'up','ejected':{'reason':'5xx'}}]}],'certificates':{"
	       "'now':10,'served':[{'name':'old','expires_at':9},{'name':'new','expires_at':11}]}}",
	       "{}",
	       "ATTENTION: 5 problems\n"
	       "! Edge e is draining\n"
	       "! Pool app has server names that do not resolve: 1\n"
	       "! Origin a:1 in pool app is down: refused\n"
	       "! Origin c:1 in pool app is ejected: 5xx\n"
	       "! Certificate old has expired\n");
}

static void a_long_list_is_cut_unless_all_is_wanted(void **state)
{
	CLEANUP(json_drop) json_t *status = parse("{'view':{'members':[]}}");
	CLEANUP(json_drop) json_t *overview = json_object();
	CLEANUP(buf_fini) struct buf out;

	(void)state;
	for (int i = 0; i < 25; i++)
		json_array_append_new(
			json_object_get(json_object_get(status, "view"), "members"),
			json_pack("{s:o, s:s}", "name", json_sprintf("m%d", i), "state", "dead"));
	buf_init(&out, COMMAND_MAX_OUTPUT_BYTES);
	problems_print(&out, status, overview, false);
	assert_non_null(strstr(buf_text(&out), "ATTENTION: 25 problems\n"));
	assert_non_null(strstr(buf_text(&out),
			       "m9 in region - is dead; if it will not return, remove it with "
			       "meridianctl forget\n! ... and 15 more about members"));
	buf_reset(&out);
	problems_print(&out, status, overview, true);
	assert_non_null(strstr(buf_text(&out), "m24 in region - is dead; if it will not return, "
					       "remove it with meridianctl forget\n"));
}

static void a_pending_restart_is_listed_once(void **state)
{
	const char *overview =
		"{'drift':[{'how':'needs_restart','members':['e'],'text':'restart e'}]}";

	(void)state;
	expect("{'node':'e','metrics':'\\nmeridian_config_restart_needed 1\\n'}", overview,
	       "ATTENTION: 1 problem\n! restart e\n");
	expect("{'node':'f','metrics':'\\nmeridian_config_restart_needed 1\\n'}", overview,
	       "ATTENTION: 2 problems\n! restart e\n! f needs a restart or a binary upgrade to "
	       "apply a changed key: see meridianctl events\n");
}

static void failed_reloads_are_listed_until_one_succeeds(void **state)
{
	(void)state;
	expect("{'node':'e','metrics':'\\nmeridian_config_last_reload_successful 0\\n"
	       "meridian_config_restart_needed 2\\n','timeline':{'events':["
	       "{'event':'certificates.kept','fields':{'reason':'no PEM'}}]}}",
	       "{}",
	       "ATTENTION: 3 problems\n"
	       "! The last reload of e failed, so it uses its previous configuration: see "
	       "meridianctl events\n"
	       "! e needs a restart or a binary upgrade to apply a changed key: see meridianctl "
	       "events\n"
	       "! The last certificate reload of e failed, so it uses its previous certificates: "
	       "no PEM\n");
	expect("{'metrics':'\\nmeridian_config_last_reload_successful 1\\n"
	       "meridian_config_restart_needed 0\\n','timeline':{'events':["
	       "{'event':'certificates.kept','fields':{}},{'event':'certificates.loaded'}]}}",
	       "{}", "OK: no problems found\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stopped_members_and_standalone_daemons_are_no_problem),
		cmocka_unit_test(a_region_has_one_line_unless_its_services_differ),
		cmocka_unit_test(overrides_and_drills_are_listed_as_plain_text),
		cmocka_unit_test(members_are_named),
		cmocka_unit_test(an_edge_reports_its_origins_and_certificates),
		cmocka_unit_test(a_long_list_is_cut_unless_all_is_wanted),
		cmocka_unit_test(a_pending_restart_is_listed_once),
		cmocka_unit_test(failed_reloads_are_listed_until_one_succeeds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
