/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/passive_check: which signs cause a check, and what its result means.
 */
#include "tests/unit/edge/health/check_stage.h"

#include "cluster/model/thresholds.h"
#include "edge/origin/passive_check.h"

struct stage {
	struct check_stage base;
	struct pool_conf pool;
	struct origin_stats *stats;
	struct passive_check *check;
	unsigned n_changes;
};

static void on_change(void *arg)
{
	((struct stage *)arg)->n_changes++;
}

static void stage_open(struct stage *stage, const char *answer)
{
	*stage = (struct stage){ .pool = { .name = "app", .connect_timeout_ms = 5000 },
				 .stats = origin_stats_new(1) };
	check_stage_open(&stage->base, answer);
	const struct check_scheduler_setup setup = { .target = stage->base.target,
						     .server_name = SPAN_LIT("origin.test"),
						     .on_change = on_change,
						     .arg = stage };
	assert_int_equal(passive_check_new(&setup, &stage->pool, stage->stats, &stage->check), 0);
}

static void stage_close(struct stage *stage)
{
	passive_check_free(stage->check);
	origin_stats_unref(stage->stats);
	check_stage_close(&stage->base);
}

static void poll_after(struct stage *stage, enum origin_sign sign, int64_t ms)
{
	origin_stats_note(stage->stats, sign);
	passive_check_poll(stage->check, false, mono_add_ms(loop_now(stage->base.loop), ms));
}

static void a_connection_clears_a_connect_failure(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, NULL);
	poll_after(&stage, ORIGIN_SIGN_UNREACHABLE, 0);
	assert_int_equal(stage.stats->passive.fault, ORIGIN_UNREACHABLE);
	assert_false(stage.stats->passive.is_down);
	EDGE_LOOP_UNTIL(stage.base.loop, stage.n_changes == 2);
	assert_int_equal(stage.stats->passive.fault, ORIGIN_NO_FAULT);
	stage_close(&stage);
}

static void only_a_lasting_connect_failure_is_down(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, NULL);
	atomic_store(&stage.stats->drill_down, true);
	poll_after(&stage, ORIGIN_SIGN_UNREACHABLE, 0);
	poll_after(&stage, ORIGIN_SIGN_UNREACHABLE, ORIGIN_DOWN_MS / 2);
	assert_false(stage.stats->passive.is_down);
	poll_after(&stage, ORIGIN_SIGN_SENT, ORIGIN_DOWN_MS + 1);
	assert_true(stage.stats->passive.is_down);
	poll_after(&stage, ORIGIN_SIGN_ANSWERED, ORIGIN_DOWN_MS + 2);
	assert_false(stage.stats->passive.is_down);
	stage_close(&stage);
}

static void a_silent_origin_gets_one_trial_and_is_not_down(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, NULL);
	poll_after(&stage, ORIGIN_SIGN_DROPPED, 0);
	assert_int_equal(stage.stats->passive.fault, ORIGIN_NO_FAULT);
	EDGE_LOOP_UNTIL(stage.base.loop, stage.n_changes == 1);
	assert_int_equal(stage.stats->passive.fault, ORIGIN_SILENT);
	poll_after(&stage, ORIGIN_SIGN_SENT, 0);
	assert_true(origin_half_open_claim(&stage.stats->outcomes));
	poll_after(&stage, ORIGIN_SIGN_DROPPED, ORIGIN_TRIAL_MS / 2);
	assert_false(origin_half_open_claim(&stage.stats->outcomes));
	assert_false(stage.stats->passive.is_down);
	poll_after(&stage, ORIGIN_SIGN_ANSWERED, ORIGIN_TRIAL_MS / 2);
	assert_int_equal(stage.stats->passive.fault, ORIGIN_NO_FAULT);
	stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_connection_clears_a_connect_failure),
		cmocka_unit_test(only_a_lasting_connect_failure_is_down),
		cmocka_unit_test(a_silent_origin_gets_one_trial_and_is_not_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
