/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/outcome/slowdown.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOUR_S = 3600 };

struct origin {
	struct slowdown slowdown;
	uint32_t second;
};

/* One response a second. Returns how many were part of a slowdown. */
static unsigned answer(struct origin *origin, struct slowdown_response response, unsigned seconds)
{
	unsigned n = 0;

	while (seconds--)
		n += slowdown_add(&origin->slowdown, response, origin->second++);
	return n;
}

static void a_slowdown_becomes_usual_only_after_about_a_day(void **state)
{
	(void)state;
	const struct slowdown_response fast = { 1, 20, 1000 }, slow = { 1, 4000, 1000 };
	struct origin origin = { 0 };

	assert_int_equal(answer(&origin, fast, HOUR_S), 0);
	assert_int_equal(answer(&origin, slow, 24 * HOUR_S), 24 * HOUR_S - 2);
	(void)answer(&origin, slow, 6 * HOUR_S);
	assert_int_equal(answer(&origin, slow, 60), 0);
}

static void a_new_slow_url_a_short_wait_and_an_exempt_request_are_no_slowdown(void **state)
{
	(void)state;
	static const struct slowdown_response cases[] = { { 2, 9000, 1000 },
							  { 1, 900, 1000 },
							  { 1, 9000, 0 } };

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct origin origin = { 0 };

		(void)answer(&origin, (struct slowdown_response){ 1, 20, 1000 }, 60);
		assert_int_equal(answer(&origin, cases[i], 60), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slowdown_becomes_usual_only_after_about_a_day),
		cmocka_unit_test(a_new_slow_url_a_short_wait_and_an_exempt_request_are_no_slowdown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
