/* SPDX-License-Identifier: Apache-2.0
 *
 * problem_list: merging, limits and digests.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/problems/problem_list.h"

#include "core/base/json_fields.h"

static void one_problem_on_10000_members_is_one_line(void **state)
{
	CLEANUP(problem_list_fini) struct problem_list list;

	(void)state;
	problem_list_init(&list);
	for (int i = 9999; i >= 0; i--) {
		problem_list_about(&list, arena_printf(&list.arena, "%04d", i));
		problem_add(&list, i == 5000 ? PROBLEM_CRITICAL : PROBLEM_WARNING, "k",
			    "{member}: x{at}");
	}
	CLEANUP(json_drop) json_t *json = problem_list_to_json(&list);
	assert_int_equal(json_array_size(json), 1);
	assert_string_equal(string_at(json_array_get(json, 0), "severity"), "critical");
	assert_string_equal(string_at(json_array_get(json, 0), "text"),
			    "0000: x --at 0000 (also 0001, 0002, 0003, 0004, 0005, 0006, 0007, "
			    "0008, 0009 and 9990 more)");
}

static void a_flood_hides_no_other_kind_or_severity(void **state)
{
	CLEANUP(problem_list_fini) struct problem_list list;

	(void)state;
	problem_list_init(&list);
	for (int i = 0; i < 5000; i++)
		problem_add(&list, PROBLEM_WARNING, "flood", "%1000d", i);
	problem_add(&list, PROBLEM_WARNING, "other", "cut \xc3");
	problem_add(&list, PROBLEM_CRITICAL, "flood", "worst");
	CLEANUP(json_drop) json_t *json = problem_list_to_json(&list);
	size_t n = json_array_size(json);
	assert_in_range(n, 30, 40);
	assert_string_equal(string_at(json_array_get(json, 0), "text"), "worst");
	assert_non_null(strstr(string_at(json_array_get(json, n - 2), "text"), "Too many"));
	assert_string_equal(string_at(json_array_get(json, n - 1), "text"), "cut \\xC3");
}

static uint64_t digest_of(const char *member, const char *packed_text)
{
	CLEANUP(json_drop) json_t *input = json_loads(packed_text, 0, NULL);
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	problem_list_about(&list, member);
	problem_list_unpack(&list, input);
	CLEANUP(json_drop) json_t *packed = problem_list_pack(&list);
	return problem_digest(packed);
}

static void a_digest_depends_only_on_the_problems(void **state)
{
	uint64_t digest =
		digest_of("a", "[[0,\"k\",\"x\"],[0,\"k\",\"y\"],[2,\"k\",\"{member}\"]]");

	(void)state;
	assert_int_equal(
		digest, digest_of("b", "[[2,\"k\",\"{member}\"],[0,\"k\",\"y\"],[0,\"k\",\"x\"]]"));
	assert_int_not_equal(digest, digest_of("a", "[[2,\"k\",\"{member}\"]]"));
	assert_int_equal(problem_digest_severity(digest), PROBLEM_CRITICAL);
	assert_int_equal(digest_of("a", "[]"), PROBLEM_DIGEST_EMPTY);
	assert_int_equal(problem_digest_severity(digest_of("a", "[[0,\"<\",\"x\"],7]")),
			 PROBLEM_WARNING);
}

static void only_valid_counts_of_a_gtm_are_taken(void **state)
{
	CLEANUP(json_drop) json_t *counts = json_pack("[{s:i}, {}, {}]", "own", 2);
	CLEANUP(json_drop)
	json_t *other = json_pack("[{s:i, s:i}, i, {s:i, s:i, s:i}]", "own", 1, "a\"\n", 1, 7,
				  "low", -1, "high", 1 << 30, "k", 3);
	CLEANUP(json_drop) json_t *expected = json_pack("[{s:i}, {}, {s:i}]", "own", 2, "k", 3);

	(void)state;
	problem_counts_raise(counts, other);
	assert_true(json_equal(counts, expected));
}

static void expect_scope(const char *kind, const char *text, json_t *sent, const char *expected)
{
	CLEANUP(json_drop) json_t *packed = json_pack("[[i, s, s, o*]]", 1, kind, text, sent);
	CLEANUP(problem_list_fini) struct problem_list list, again;

	problem_list_init(&list);
	problem_list_init(&again);
	problem_list_unpack(&list, packed);
	CLEANUP(json_drop) json_t *repacked = problem_list_pack(&list);
	problem_list_unpack(&again, repacked);
	CLEANUP(json_drop) json_t *problems = problem_list_to_json(&again);
	struct problem_scope scope =
		problem_scope_read(json_object_get(json_array_get(problems, 0), "scope"));
	char got[128];
	snprintf(got, sizeof(got), "%s %s %s", scope.service ?: "-", scope.region ?: "-",
		 scope.status ?: "-");
	assert_string_equal(got, expected);
}

static void a_scope_travels_beside_the_text(void **state)
{
	(void)state;
	expect_scope("region", "Region eu is down", json_pack("{s:s}", "region", "us"), "- us -");
	expect_scope("errors", "x", json_pack("{s:s, s:i}", "service", "web", "region", 7),
		     "web - -");
	expect_scope("region", "Region eu is down", NULL, "- - -");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_scope_travels_beside_the_text),
		cmocka_unit_test(one_problem_on_10000_members_is_one_line),
		cmocka_unit_test(a_flood_hides_no_other_kind_or_severity),
		cmocka_unit_test(a_digest_depends_only_on_the_problems),
		cmocka_unit_test(only_valid_counts_of_a_gtm_are_taken),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
