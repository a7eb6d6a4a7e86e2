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

enum { CART = 2, FIRST_NETWORK = 3, SECOND_NETWORK = 5 };

static const struct errors_conf conf = { .threshold_pct = 5 };
static const struct evidence_step step = { &conf, MS_PER_S };

/* A window with requests for the cart, and `n_others` that succeed. */
static struct evidence_window cart(uint32_t requests, uint32_t failures, uint32_t n_others)
{
	return (struct evidence_window){ { .all = { requests + n_others, failures },
					   .groups = { { CART, { requests, failures } } } },
					 .is_measured = true };
}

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

	run(&evidence, 600, cart(100, 4, 0), cart(0, 0, 0));
	assert_false(evidence_is_open(&evidence));
	run(&evidence, 6, cart(100, 100, 0), cart(0, 0, 0));
	assert_false(evidence.is_confirmed);
	run(&evidence, 2, cart(100, 100, 0), cart(0, 0, 0));
	assert_true(evidence.is_confirmed);
	run(&evidence, 2, cart(100, 0, 0), cart(0, 0, 0));
	assert_false(evidence_is_open(&evidence));
}

static void a_kind_is_compared_with_the_same_kind(void **state)
{
	(void)state;
	assert_int_equal(JUDGE(cart(30, 30, 70), cart(3, 0, 97)).comparison, COMPARISON_BETTER);
	assert_int_equal(JUDGE(cart(30, 30, 70), cart(0, 0, 100)).comparison, COMPARISON_NEW_KINDS);
	const struct verdict verdict = JUDGE(cart(30, 30, 70), cart(3, 3, 97));
	assert_int_equal(verdict.comparison, COMPARISON_NO_BETTER);
	assert_true(verdict.is_confined && verdict.kinds_fail_there);
}

/* An idle region gets only rescued requests, for URLs that fail everywhere. */
static void kinds_that_begin_to_fail_together_are_not_compared_with_others(void **state)
{
	(void)state;
	for (uint32_t n_kinds = 1; n_kinds <= ERROR_MAX_KINDS; n_kinds++) {
		struct evidence evidence = { 0 };
		struct evidence_window failing = { { .all = { 2 * n_kinds, 2 * n_kinds } },
						   .is_measured = true };

		for (uint32_t i = 0; i < n_kinds; i++)
			failing.counts.groups[i] = (struct error_group){ CART + 2 * i, { 2, 2 } };
		run(&evidence, ERROR_WINDOW_S, failing, failing);
		run(&evidence, 4, cart(0, 0, 0), cart(0, 0, 75));
		run(&evidence, 20, cart(0, 0, 0), cart(0, 0, 0));
		assert_int_equal(run(&evidence, 1, cart(2, 2, 0), cart(2, 2, 0)).comparison,
				 COMPARISON_NO_BETTER);
	}
}

static void all_requests_of_an_older_edge_stand_for_each_kind(void **state)
{
	(void)state;
	struct evidence_window old = { { .all = { 50, 0 } },
				       .is_measured = true,
				       .lacks_groups = true };

	assert_int_equal(JUDGE(cart(30, 30, 70), old).comparison, COMPARISON_BETTER);
	old.counts.all.failures = 50;
	assert_int_equal(JUDGE(cart(30, 30, 70), old).comparison, COMPARISON_NO_BETTER);
}

static void one_network_gets_no_trial_and_two_do(void **state)
{
	(void)state;
	struct evidence_window here = { { .all = { 100, 40 }, .suspects = { 40, 40 } },
					.is_measured = true };
	struct error_group *networks = &here.counts.groups[ERROR_MAX_KINDS];

	networks[0] = (struct error_group){ FIRST_NETWORK, { 20, 20 } };
	assert_int_equal(JUDGE(here, cart(50, 0, 0)).comparison, COMPARISON_ONE_NETWORK);
	networks[1] = (struct error_group){ SECOND_NETWORK, { 20, 20 } };
	assert_int_equal(JUDGE(here, cart(50, 0, 0)).comparison, COMPARISON_NEW_CLIENTS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_lasting_failure_above_the_threshold_is_confirmed),
		cmocka_unit_test(a_kind_is_compared_with_the_same_kind),
		cmocka_unit_test(kinds_that_begin_to_fail_together_are_not_compared_with_others),
		cmocka_unit_test(all_requests_of_an_older_edge_stand_for_each_kind),
		cmocka_unit_test(one_network_gets_no_trial_and_two_do),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
