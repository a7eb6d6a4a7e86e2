/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoints_conf: defaults, errors and warnings, and the probes that endpoints get.
 */
#include "gtm/conf/endpoints_conf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/conf/probe_plan.h"

#define REGIONS "regions: [{name: eu}, {name: us, addresses: [10.0.0.0/8]}]"

static struct conf *check_names(const char *names, const char *regions, struct buf *messages)
{
	char text[2048];
	struct conf *conf;
	void *gtm;

	snprintf(text, sizeof(text),
		 "node: {name: g, region: eu}\ndns:\n  listen: ['127.0.0.1:5353']\n"
		 "  zones: [{name: A.test., file: z, steer: [%s]}]\n%s\n",
		 names, regions);
	assert_int_equal(conf_read_text(span_str(text), "gtm.yaml", &gtm_section, &conf, &gtm), 0);
	gtm_conf_check(conf, gtm);
	buf_init(messages, 8192);
	conf_print_warnings(conf, messages);
	if (conf_n_errors(conf))
		conf_print_errors(conf, messages);
	return conf;
}

static void endpoints_imply_the_service_and_the_regions(void **state)
{
	(void)state;
	CLEANUP(buf_fini) struct buf messages;
	struct conf *conf = check_names(
		"{name: w.a.test, endpoints: {us: LB.b.test., eu: [192.0.2.1, '2001:db8::1']}}, "
		"{name: x.a.test, endpoints: {ap: [192.0.2.2], us: [192.0.2.3]}}",
		"", &messages);
	const struct gtm_conf *gtm = conf_root(conf);
	const struct gtm_steer_conf *steer = gtm->dns.zones[0].steer;

	assert_string_equal(buf_text(&messages), "");
	assert_int_equal(gtm->n_regions, 3);
	assert_string_equal(steer[0].service, "w.a.test");
	assert_string_equal(gtm_steer_endpoints(&steer[0], "us")->hosts[0].text, "lb.b.test");
	assert_int_equal(gtm_steer_endpoints(&steer[0], "eu")->n_addresses, 2);
	assert_int_equal(steer[1].n_regions, 2);
	assert_string_equal(steer[1].regions[0], "ap");
	conf_free(conf);
}

static void other_names_leave_out_a_region_that_has_only_endpoints(void **state)
{
	(void)state;
	CLEANUP(buf_fini) struct buf messages;
	struct conf *conf =
		check_names("{name: w.a.test, service: web, endpoints: {eu: 192.0.2.1}}, "
			    "{name: x.a.test, service: web}",
			    REGIONS, &messages);
	const struct gtm_conf *gtm = conf_root(conf);

	assert_string_equal(buf_text(&messages), "");
	assert_true(gtm_steer_uses_region(&gtm->dns.zones[0].steer[0], "us"));
	assert_false(gtm_steer_uses_region(&gtm->dns.zones[0].steer[1], "eu"));
	conf_free(conf);
}

static void mistakes_are_reported(void **state)
{
	(void)state;
	static const char *const cases[][2] = {
		{ "endpoints: {eu: 'https://lb.b.test'}", "without a scheme or a port" },
		{ "endpoints: {eu: '192.0.2.1:443'}", "without a scheme or a port" },
		{ "endpoints: {eu: 192.0.2.300}", "found \"192.0.2.300\"" },
		{ "endpoints: {eu: lb}", "a full host name" },
		{ "endpoints: {eu: 0.0.0.0}", "not a unicast address" },
		{ "endpoints: {eu: []}", "error" },
		{ "endpoints: {eu: [lb.b.test, LB.b.test.]}", "listed twice" },
		{ "endpoints: {eu: lb.b.test, ue: lb.b.test}", "no region \"ue\"" },
		{ "endpoints: {eu: lb.b.test}, regions: [eu, us]", "set `service`" },
		{ "endpoints: {eu: lb.b.test}, regions: [us], service: s", "never answered" },
		{ "endpoints: {eu: 192.0.2.1}, flatten: true", "`flatten` has no effect" },
		{ "endpoints: {eu: lb.b.test}, flatten: false, https: {}", "an HTTPS record" },
		{ "endpoints: {eu: lb.b.test}, flatten: false, policy: all", "`policy: all`" },
		{ "endpoints: {eu: [lb.b.test, 192.0.2.1]}, flatten: false", "mix addresses" },
		{ "endpoints: {eu: lb.b.test}}, {name: a.test, endpoints: {eu: lb.b.test}, "
		  "flatten: false",
		  "zone apex" },
		{ "service: s, endpoints: {eu: 192.0.2.1, us: 192.0.2.2}}, {name: a.test, service: "
		  "s",
		  "in \"us\" differ" },
		{ "endpoints: {eu: 192.0.2.1}}, {name: a.test, service: s, regions: [eu]",
		  "no address in its region" },
		{ "ttl: 5s", "`service` is missing" },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		CLEANUP(buf_fini) struct buf messages;
		char name[512];

		snprintf(name, sizeof(name), "{name: w.a.test, %s}", cases[i][0]);
		conf_free(check_names(name, REGIONS, &messages));
		if (!strstr(buf_text(&messages), cases[i][1]))
			fail_msg("%s: %s", name, buf_text(&messages));
	}
}

static void print_endpoint_target(const struct reach_target *target, void *text)
{
	char addr[ADDR_TEXT_MAX];

	assert_non_null(target->endpoints);
	buf_printf(text, "%s=%s ", target->check ? target->check->service : "default",
		   addr_text(&target->addr, addr));
}

static void only_its_own_probe_tests_an_endpoint(void **state)
{
	(void)state;
	CLEANUP(buf_fini) struct buf text;
	struct probe_plan *plan;
	struct conf *conf = check_names(
		"{name: w.a.test, service: s, endpoints: {eu: lb.b.test}, probe: {port: 8}}, "
		"{name: x.a.test, service: s, endpoints: {eu: lb.b.test}}, "
		"{name: y.a.test, endpoints: {eu: 192.0.2.2}}",
		"regions: [{name: eu, static_addresses: [192.0.2.9]}]", &text);
	const struct addr addr = addr_from_ip(SPAN_LIT("\xc0\x00\x02\x01"), 0);
	const struct target target = { .name = SPAN_LIT("\2lb\1b\4test\0"),
				       .families = { { TARGET_OK, 60, 1, &addr } } };
	struct target_set *targets = NULL;
	const struct view view = { 0 };

	assert_int_equal(target_set_add(&targets, &target), 0);
	assert_int_equal(probe_plan_new(conf_root(conf), targets, &plan), 0);
	assert_true(reach_targets_each(&plan->request, &view, 0, print_endpoint_target, &text));
	assert_string_equal(buf_text(&text),
			    "s=192.0.2.1:8 default=192.0.2.2:443 default=192.0.2.2:80 ");
	probe_plan_free(plan);
	target_set_unref(targets);
	conf_free(conf);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(endpoints_imply_the_service_and_the_regions),
		cmocka_unit_test(other_names_leave_out_a_region_that_has_only_endpoints),
		cmocka_unit_test(mistakes_are_reported),
		cmocka_unit_test(only_its_own_probe_tests_an_endpoint),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
