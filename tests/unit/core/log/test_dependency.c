/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/buf.h"
#include "core/log/dependency.h"

static void on_dependency(const struct dependency *dependency, void *texts)
{
	buf_printf(texts, "[%s]", dependency->text);
}

static void expect_listed(const char *expected)
{
	struct buf texts;

	buf_init(&texts, 1024);
	dependency_each_failing(on_dependency, &texts);
	assert_string_equal(buf_text(&texts), expected);
	buf_fini(&texts);
}

static void the_last_failure_is_listed_until_it_is_cleared(void **state)
{
	struct dependency a = { 0 }, b = { 0 };

	(void)state;
	dependency_clear(&a);
	dependency_fail(&a, "A: %s", "Operation timed out after 10001 milliseconds");
	expect_listed("[A: Operation timed out]");
	dependency_fail(&b, "B");
	dependency_fail(&a, "http://u:p@a: Failed to connect after 3 ms: refused");
	expect_listed("[http://***@a: Failed to connect: refused][B]");
	dependency_clear(&a);
	expect_listed("[B]");
	dependency_clear(&b);
	expect_listed("");
}

static void a_failure_lapses_unless_it_is_renewed(void **state)
{
	struct dependency a = { 0 };

	(void)state;
	dependency_fail(&a, "A");
	dependency_renew(&a, 0);
	expect_listed("");
	dependency_renew(&a, 3600000);
	expect_listed("[A]");
	dependency_clear(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_last_failure_is_listed_until_it_is_cleared),
		cmocka_unit_test(a_failure_lapses_unless_it_is_renewed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
