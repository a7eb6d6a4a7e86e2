/* SPDX-License-Identifier: Apache-2.0
 *
 * client_impact: crawlers, faults and slowdowns, as an edge samples them, in virtual time.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "edge/outcome/client_impact.h"

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/outcome/outcome_windows.h"

enum { USER_RPS = 8, USER_NETWORKS = 48, CRAWLER_NETWORKS = 6 };

struct phase {
	unsigned seconds, fail_pct, took_ms, pattern;
	bool has_crawler, is_abandoned;
};
struct seconds {
	unsigned slow, confined;
};

static struct seconds run(struct outcome_windows *windows, struct phase phase)
{
	struct seconds seconds = { 0 };

	for (unsigned s = 0; s < phase.seconds; s++) {
		for (uint32_t i = 0; i < USER_RPS + (phase.has_crawler ? CRAWLER_NETWORKS : 0U);
		     i++) {
			uint32_t dice =
				(uint32_t)hash_fixed(span_of(&i, sizeof(i)), windows->second);
			const struct error_sample user = { dice / 100 % USER_NETWORKS, 1,
							   phase.pattern,
							   .failed = dice % 100 < phase.fail_pct };
			const struct error_sample crawler = { 1000 + i, dice, dice,
							      .failed = true };
			const struct outcome_sample sample = {
				error_service_key("web"),      OUTCOME_ORIGIN,
				i < USER_RPS ? user : crawler, .took_ms = phase.took_ms,
				.min_slow_ms = 1000,           .is_abandoned = phase.is_abandoned
			};

			outcome_windows_add(windows, &sample, 1);
		}
		seconds.slow += outcome_windows_impact(windows, "web").is_slow;
		seconds.confined += outcome_windows_impact(windows, "web").is_confined;
		outcome_windows_advance(windows);
	}
	return seconds;
}
#define RUN(...) run(&windows, (struct phase){ .seconds = __VA_ARGS__ })

static void a_crawler_is_confined_and_hides_no_fault(void **state)
{
	CLEANUP(outcome_windows_fini) struct outcome_windows windows = { 0 };

	(void)state;
	assert_int_equal(RUN(60).confined, 0);
	assert_int_equal(RUN(600, .has_crawler = true).confined, 600);
	assert_in_range(RUN(600, .has_crawler = true, .fail_pct = 10).confined, 0, 15);
	assert_int_equal(RUN(600, .fail_pct = 100).confined, 0);
}

static void a_slowdown_is_listed_while_it_lasts(void **state)
{
	CLEANUP(outcome_windows_fini) struct outcome_windows windows = { 0 };

	(void)state;
	assert_int_equal(RUN(300, .took_ms = 50).slow, 0);
	assert_in_range(RUN(900, .took_ms = 4000).slow, 895, 900);
	assert_in_range(RUN(60, .took_ms = 50).slow, 0, 5);
	assert_in_range(RUN(60, .fail_pct = 100, .is_abandoned = true).slow, 58, 60);
	for (int i = 0; i < 30; i++)
		outcome_windows_advance(&windows);
	assert_false(outcome_windows_impact(&windows, "web").is_slow);
}

static void usual_slowness_and_long_polls_are_not_listed(void **state)
{
	CLEANUP(outcome_windows_fini) struct outcome_windows windows = { 0 };

	(void)state;
	assert_int_equal(RUN(300, .took_ms = 4000).slow, 0);
	assert_int_equal(RUN(60, .pattern = 7, .fail_pct = 100, .is_abandoned = true).slow, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_crawler_is_confined_and_hides_no_fault),
		cmocka_unit_test(a_slowdown_is_listed_while_it_lasts),
		cmocka_unit_test(usual_slowness_and_long_polls_are_not_listed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
