/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of conf_interpolate: references in values.
 */
#include "tests/unit/core/conf/layers_stage.h"

#define ON "interpolate: true\n"

static void references_are_substituted(void **state)
{
	static const struct {
		const char *text, *note;
	} rows[] = {
		{ "note: ${env.T_SET}", "a: [b]" },
		{ "note: ${env.T_UNSET:-x}${env.T_EMPTY:-y}${env.T_EMPTY}", "xy" },
		{ "note: ${env.T_UNSET:-null}", "null" },
		{ "note: ${env.T_NESTED}", "${env.T_SET}" },
		{ "note: $${env.T_SET} $$ $x", "${env.T_SET} $$ $x" },
		{ "node: {name: '${env.T_UNSET:-n}', region: r, zone: z}\nnote: "
		  "${node.name}.${node.zone}.${node.region}",
		  "n.z.r" },
		{ "node: {addresses: ['::2', '::3']}\nnote: ${node.address} ${node.address}:80 "
		  "http://${node.address}/",
		  "::2 [::2]:80 http://[::2]/" },
		{ "cluster: {listen: '10.0.0.1:1', advertise: '192.0.2.1:1'}\nnote: "
		  "${node.address}:80 ${node.listen_address}",
		  "192.0.2.1:80 10.0.0.1" },
		{ "cluster: {listen: '10.0.0.1:1'}\nnote: ${node.address}", "10.0.0.1" },
		{ "state_directory: /s\nnote: ${state_directory}/x", "/s/x" },
	};
	char text[256];

	(void)state;
	setenv("T_SET", "a: [b]", true);
	setenv("T_EMPTY", "", true);
	setenv("T_NESTED", "${env.T_SET}", true);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		snprintf(text, sizeof(text), ON "%s", rows[i].text);
		load(text);
		expect_error(NULL);
		assert_string_equal(root->note, rows[i].note);
	}
}

static void invalid_references_are_explained(void **state)
{
	static const struct {
		const char *text, *error;
	} rows[] = {
		{ ON "note: ${env.T_UNSET}",
		  "main.yaml:2:7: the environment variable T_UNSET is not set" },
		{ ON "note: ${env.T_BYTES}", "not valid UTF-8" },
		{ ON "note: ${env.A-b}", "expected ${env.NAME}" },
		{ ON "note: ${env.A", "no closing" },
		{ ON "note: ${HOME}", "unknown reference \"HOME\"" },
		{ ON "note: ${node.zone}", "${node.zone} has no value" },
		{ ON "node: {name: '${node.name}'}", "depends on itself" },
		{ ON "cluster: {listen: ':1'}\nnote: ${node.address}", "no specific IP address" },
		{ ON "node: {name: ${env.A}}", "put a value with ${...} in quotes" },
		{ ON "services: [{name: a, set: {'${node.name}': 1}}]", "only in values" },
		{ "workers: ${env.A}", "`interpolate: true`" },
	};

	(void)state;
	setenv("T_BYTES", "\xff", true);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		load(rows[i].text);
		expect_error(rows[i].error);
	}
}

static void a_substituted_dollar_is_no_request_variable(void **state)
{
	(void)state;
	setenv("T_DOLLAR", "p$host", true);
	load(ON "services:\n- name: a\n  body: &t $a${env.T_DOLLAR} $${env.X}\n  secret: *t\n- "
		"{name: b, body: '$host ${host} $$'}\n");
	expect_error(NULL);
	assert_string_equal(root->services[0].body, "${a}p$$host $${env.X}");
	assert_string_equal(root->services[0].secret, "$ap$host ${env.X}");
	assert_string_equal(root->services[1].body, "$host ${host} $$");
}

static void other_files_keep_the_literal_text(void **state)
{
	CLEANUP(buf_fini) struct buf warnings;

	(void)state;
	buf_init(&warnings, 4096);
	load("interpolate: false\nnote: ${env.A} $${b}\n");
	expect_json("note", "'${env.A} $${b}'");
	conf_print_warnings(conf, &warnings);
	assert_int_equal(warnings.len, 0);
	load("note: ${env.A} $${b}\n");
	expect_json("note", "'${env.A} $${b}'");
	conf_print_warnings(conf, &warnings);
	assert_non_null(strstr(buf_text(&warnings), "`interpolate: true`"));
}

static void a_bundle_reads_only_listed_variables(void **state)
{
	(void)state;
	setenv("T_SET", "x", true);
	put("rev/edge.yaml", "note: ${env.T_SET:-y}\n");
	load(LAYERED_LOCAL "rollout: {environment: [T_SE]}\n");
	expect_error("edge.yaml:1:7: a bundle cannot read the environment variable T_SET");
	load(LAYERED_LOCAL "rollout: {environment: T_SET}\n");
	expect_json("note", "'x'");
}

static void a_bundle_cannot_steer_local_references(void **state)
{
	(void)state;
	put("rev/edge.yaml", "node: {zone: z}\nnote: ${node.zone}\n");
	load(LAYERED_LOCAL "rollout: {}\n");
	expect_json("note", "'z'");
	load(LAYERED_LOCAL "rollout: {}\nprocess: {user: '${node.zone}'}\n");
	expect_error("${node.zone} has no value");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED_TEST(references_are_substituted),
		STAGED_TEST(invalid_references_are_explained),
		STAGED_TEST(a_substituted_dollar_is_no_request_variable),
		STAGED_TEST(other_files_keep_the_literal_text),
		STAGED_TEST(a_bundle_reads_only_listed_variables),
		STAGED_TEST(a_bundle_cannot_steer_local_references),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
