/* SPDX-License-Identifier: Apache-2.0
 *
 * evidence and verdict: one target against one peer.
 */
#include "gtm/health/verdict.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"

static const struct errors_conf conf = { .threshold_pct = 5 };
static const struct evidence_step step = { &conf, MS_PER_S };

#define WINDOW(...) ((struct evidence_window){ { __VA_ARGS__ }, .is_measured = true })

static struct verdict run(struct evidence *evidence, int seconds, struct evidence_window here,
			  struct evidence_window there)
{
	for (; seconds > 0; seconds--) {
		evidence_add(evidence, &here, false, &step);
		evidence_add_peer(evidence, &there, true, &step);
	}
	return verdict_of(evidence, &conf);
}
#define JUDGE(here, there) run(&(struct evidence){ 0 }, 10, here, there)

static void only_a_lasting_failure_above_the_threshold_is_confirmed(void **state)
{
	(void)state;
	struct evidence evidence = { 0 };

	run(&evidence, 600, WINDOW(.all = { 100, 4 }), WINDOW(.all = { 0, 0 }));
	assert_false(evidence_is_open(&evidence));
	run(&evidence, 6, WINDOW(.all = { 100, 100 }), WINDOW(.all = { 0, 0 }));
	assert_false(evidence.is_confirmed);
	run(&evidence, 2, WINDOW(.all = { 100, 100 }), WINDOW(.all = { 0, 0 }));
	assert_true(evidence.is_confirmed);
	run(&evidence, 2, WINDOW(.all = { 100, 0 }), WINDOW(.all = { 0, 0 }));
	assert_false(evidence_is_open(&evidence));
}

static void a_peer_is_better_only_if_it_clearly_fails_less(void **state)
{
	(void)state;
	const struct evidence_window here = WINDOW(.all = { 100, 30 });

	assert_int_equal(JUDGE(here, WINDOW(.all = { 100, 1 })).comparison, COMPARISON_BETTER);
	assert_int_equal(JUDGE(here, WINDOW(.all = { 100, 25 })).comparison, COMPARISON_NO_BETTER);
	assert_int_equal(JUDGE(here, WINDOW(.all = { 0, 0 })).comparison, COMPARISON_UNKNOWN);
}

static void a_peer_that_forwards_its_failures_is_no_better(void **state)
{
	(void)state;
	const struct evidence_window there = WINDOW(.all = { 100, 0 }, .n_forwarded = 30);

	assert_int_equal(JUDGE(WINDOW(.all = { 100, 30 }), there).comparison, COMPARISON_NO_BETTER);
}

static void failed_repeats_outweigh_a_lower_error_rate(void **state)
{
	(void)state;
	const struct evidence_window here = WINDOW(.all = { 100, 30 }, .n_futile = 30);

	assert_int_equal(JUDGE(here, WINDOW(.all = { 100, 0 })).comparison, COMPARISON_NO_BETTER);
}

static void a_kind_that_is_broken_everywhere_hides_no_other(void **state)
{
	(void)state;
	struct evidence_window here = WINDOW(.all = { 100, 30 }, .broken_kinds = 1);
	const struct evidence_window there = WINDOW(.all = { 100, 3 }, .broken_kinds = 1);

	assert_int_equal(JUDGE(here, there).comparison, COMPARISON_NO_BETTER);
	here.counts.broken_kinds = 3;
	assert_int_equal(JUDGE(here, there).comparison, COMPARISON_BETTER);
}

static void one_failing_network_is_no_fault_of_the_region(void **state)
{
	(void)state;
	struct evidence_window here =
		WINDOW(.all = { 100, 40 }, .networks = 15, .failed_networks = 1);
	const struct evidence_window there = WINDOW(.all = { 100, 0 });

	assert_int_equal(JUDGE(here, there).comparison, COMPARISON_ONE_NETWORK);
	here.counts.failed_networks = 3;
	assert_int_equal(JUDGE(here, there).comparison, COMPARISON_BETTER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_lasting_failure_above_the_threshold_is_confirmed),
		cmocka_unit_test(a_peer_is_better_only_if_it_clearly_fails_less),
		cmocka_unit_test(a_peer_that_forwards_its_failures_is_no_better),
		cmocka_unit_test(failed_repeats_outweigh_a_lower_error_rate),
		cmocka_unit_test(a_kind_that_is_broken_everywhere_hides_no_other),
		cmocka_unit_test(one_failing_network_is_no_fault_of_the_region),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
