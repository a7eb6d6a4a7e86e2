/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of conf_merge: which value wins, and where its errors are reported.
 */
#include "tests/unit/core/conf/layers_stage.h"

static void named_items_merge_and_other_lists_are_replaced(void **state)
{
	(void)state;
	put("low.yaml",
	    "workers: 2\nservices:\n- {name: a, hosts: [x, y], set: {k: 1, l: 2}}\n- {name: b}\n");
	load("include: low.yaml\nservices:\n- {name: c}\n- {name: a, hosts: z, set: {l: 3, m: "
	     "4}}\n");
	expect_json("services", "[{'name':'a','hosts':['z'],'set':{'k':'1','l':'3','m':'4'}},{'"
				"name':'b'},{'name':'c'}]");
	expect_json("workers", "2");
	expect_json("include", "");
}

static void aliases_merge_keys_and_single_items_take_part(void **state)
{
	(void)state;
	put("low.yaml", "state_directory: /low\nservices: {name: b, body: low, hosts: x}\n");
	load("include: low.yaml\nstate_directory: /high\nservices:\n- &a {name: a, body: high}\n- "
	     "{<<: *a, name: b}\n");
	expect_json("state_directory", "'/high'");
	expect_json("services",
		    "[{'name':'b','body':'high','hosts':['x']},{'name':'a','body':'high'}]");
}

static void siblings_cannot_share_a_name(void **state)
{
	(void)state;
	put("d/1.yaml", "workers: 2\nservices: [{name: a}]\n");
	put("d/2.yaml", "workers: 3\nservices: [{name: b}]\n");
	load("include: d/*.yaml\n");
	expect_json("workers", "3");
	put("d/3.yaml", "\n\nservices: [{name: a}]\n");
	load("include: d/*.yaml\n");
	expect_error("d/3.yaml:3:12: \"a\" in `services` is already defined at ");
	expect_error("d/1.yaml:2: ");
}

static void merging_hides_no_mistake(void **state)
{
	(void)state;
	put("low.yaml", "services:\n- name: a\n  hots: x\n");
	load("include: low.yaml\nservices: [{name: a, hosts: y}]\n");
	expect_error("low.yaml:3:3: unknown key \"hots\"");
	put("low.yaml", "workers: 2\nworkers: 3\n");
	load("include: low.yaml\nworkers: 4\n");
	expect_error("low.yaml:2:1: \"workers\" is given twice: first on line 1");
	put("low.yaml", "node: {<<: 1}\n");
	load("include: low.yaml\nnode: {name: a}\n");
	expect_error("low.yaml:1:8: expected an alias");
}

static void a_bundle_cannot_set_local_keys(void **state)
{
	static const char *const texts[] = {
		"cluster: {}",           "state_directory: /x",
		"state_directory: /x",   "rollout: {}",
		"process: {user: root}", "log: {target: syslog}",
		"node: {name: b}",       "node: {<<: {addresses: [\"::1\"]}}",
		"<<: {cluster: {}}"
	};

	(void)state;
	put("rev/edge.yaml", "include: more.yaml\n");
	for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
		put("rev/more.yaml", texts[i]);
		load(LAYERED_LOCAL "rollout: {}\n");
		expect_error("a bundle cannot set `");
		assert_string_equal(conf_error_at(conf, 0)->file, "more.yaml");
	}
	put("rev/more.yaml", "log: {level: debug}\nnode: {zone: z}\n");
	load(LAYERED_LOCAL "rollout: {}\n");
	expect_json("log", "{'level':'debug'}");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED_TEST(named_items_merge_and_other_lists_are_replaced),
		STAGED_TEST(aliases_merge_keys_and_single_items_take_part),
		STAGED_TEST(siblings_cannot_share_a_name),
		STAGED_TEST(merging_hides_no_mistake),
		STAGED_TEST(a_bundle_cannot_set_local_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
