/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/rollout/log_pull.h"

#include "tests/unit/cluster/rollout/view_fixture.h"

static struct rng rng;
static struct log_pull pull;
static struct view *view;
static uint64_t own_digest;
static size_t slot;

static int set_up(void **state)
{
	(void)state;
	rng_seed(&rng, 1);
	log_pull_init(&pull, &rng);
	view = fixture_view(3, 2);
	own_digest = 1;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	log_pull_fini(&pull);
	view_unref(view);
	return 0;
}

/* The index of the source; 0: none. */
static size_t pull_at(int64_t ms)
{
	log_pull_update(&pull, view, own_digest, at_ms(ms));
	const struct view_member *source = log_pull_next(&pull, view, at_ms(ms), &slot);

	return source ? source->id.bytes[0] : 0;
}

static unsigned count_pulls(int64_t from_ms, int64_t until_ms, bool is_merged)
{
	unsigned n = 0;

	for (int64_t ms = from_ms; ms < until_ms; ms += 100) {
		for (; pull_at(ms); n++)
			log_pull_done(&pull, slot, is_merged, at_ms(ms));
		assert_true(mono_before(at_ms(ms), pull.wake_at));
	}
	return n;
}

static void pulls_only_unknown_digests(void **state)
{
	(void)state;
	assert_false(log_pull_is_synced(&pull));
	fixture_advertise(view, 2, 1, 0);
	assert_int_equal(pull_at(0), 0);
	assert_true(log_pull_is_synced(&pull));

	fixture_advertise(view, 1, 2, 0);
	assert_int_equal(pull_at(10), 1);
	assert_false(log_pull_is_synced(&pull));
	own_digest = 2;
	log_pull_done(&pull, slot, true, at_ms(20));
	assert_int_equal(count_pulls(20, 5000, true), 0);
	assert_true(log_pull_is_synced(&pull));
	assert_int_equal(pull.wake_at.ns, MONO_NEVER.ns);
}

static void a_silent_or_withholding_source_delays_by_one_retry(void **state)
{
	(void)state;
	fixture_advertise(view, 1, 2, 0);
	fixture_advertise(view, 2, 2, 0);
	assert_int_equal(pull_at(0), 1);
	assert_int_equal(pull_at(1), 0);
	assert_int_equal(pull.wake_at.ns, at_ms(LOG_PULL_RETRY_MS).ns);
	log_pull_done(&pull, slot, true, at_ms(2));
	assert_int_equal(pull_at(LOG_PULL_RETRY_MS), 2);
	assert_false(log_pull_is_synced(&pull));
	assert_int_equal(pull_at((int64_t)3 * LOG_PULL_RETRY_MS), 1);
}

static void a_permanent_difference_costs_few_pulls(void **state)
{
	(void)state;
	fixture_advertise(view, 1, 2, 0);
	assert_in_range(count_pulls(0, 3600000, true), 10, 20);
	assert_true(log_pull_is_synced(&pull));
}

static void advertising_a_digest_early_does_not_delay_it(void **state)
{
	(void)state;
	fixture_advertise(view, 1, 2, 0);
	count_pulls(0, 100000, true);
	fixture_advertise(view, 2, 2, 0);
	assert_int_equal(pull_at(100000), 2);
}

static void gives_up_on_a_failing_source_but_keeps_trying(void **state)
{
	(void)state;
	fixture_advertise(view, 1, 2, 0);
	count_pulls(0, 1000, false);
	assert_false(log_pull_is_synced(&pull));
	count_pulls(1000, 200000, false);
	assert_true(log_pull_is_synced(&pull));
	assert_int_equal(count_pulls(200000, 200000 + LOG_PULL_FAILED_MS, false), 1);
}

static void a_member_with_ever_new_digests_blocks_nothing(void **state)
{
	(void)state;
	for (int64_t ms = 0; ms <= LOG_PULL_UNSYNCED_MS; ms += 100) {
		assert_false(log_pull_is_synced(&pull));
		fixture_advertise(view, 1, 100 + (uint64_t)ms, 0);
		assert_int_equal(pull_at(ms), ms == 0);
	}
	assert_true(log_pull_is_synced(&pull));
	fixture_advertise(view, 2, 2, 0);
	assert_int_equal(pull_at(LOG_PULL_UNSYNCED_MS), 2);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(pulls_only_unknown_digests),
		CASE(a_silent_or_withholding_source_delays_by_one_retry),
		CASE(a_permanent_difference_costs_few_pulls),
		CASE(advertising_a_digest_early_does_not_delay_it),
		CASE(gives_up_on_a_failing_source_but_keeps_trying),
		CASE(a_member_with_ever_new_digests_blocks_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
