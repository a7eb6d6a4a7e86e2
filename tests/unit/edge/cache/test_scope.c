/* SPDX-License-Identifier: Apache-2.0
 *
 * scope: guards may be added, but not removed. tests/e2e/cache/test_scope.py has the objects.
 */
#include "tests/unit/edge/cache/cache_test.h"

#include "edge/cache/scope.h"

/* Each letter is the name of a guard. */
static struct cache_scope scope_of(uint64_t route, const char *guards)
{
	struct cache_scope scope;

	scope_init(&scope, route, route);
	for (; *guards; guards++)
		scope_add_guard(&scope, (const char[]){ *guards, '\0' });
	return scope;
}

static void a_route_needs_every_guard_of_the_fetch(void **state)
{
	static const struct {
		const char *fetched, *asks;
		bool is_allowed;
	} rows[] = {
		{ "", "", true },
		{ "", "a", true },
		{ "b", "abc", true },
		{ "ca", "abc", true },
		{ "a", "", false },
		{ "a", "b", false },
		{ "ab", "a", false },
		{ "abcdefghij", "abcdefghij", true },
		{ "abcdefghi", "abcdefgh", false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct cache_scope fetched = scope_of(2, rows[i].fetched),
					 asks = scope_of(2, rows[i].asks),
					 other = scope_of(4, rows[i].asks);

		assert_int_equal(scope_covers(&asks, fetched.id), rows[i].is_allowed);
		assert_int_equal(scope_access_allows(&fetched.access, &asks.access),
				 rows[i].is_allowed);
		assert_false(scope_covers(&other, fetched.id));
		assert_false(scope_access_allows(&fetched.access, &other.access));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_route_needs_every_guard_of_the_fetch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
