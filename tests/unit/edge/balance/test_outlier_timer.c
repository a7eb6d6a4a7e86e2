/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/ejector: from what workers record to who is out, and back.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/metrics/metrics.h"
#include "edge/balance/outlier_detection.h"

enum { N_ORIGINS = 3 };

struct stage {
	struct loop *loop;
	struct pool_conf conf;
	struct origin_stats *stats[N_ORIGINS];
	struct origin_view *view;
	struct ejector *ejector;
	mono_t passed_at;
	unsigned n_changes;
};

/* As edge/origin/origin_watch.c would make it. */
static void view_give(struct stage *stage, size_t n_origins)
{
	struct origin_view *view = origin_view_new(1);

	assert_non_null(view);
	struct origin_info *facts = arena_take(&view->arena, N_ORIGINS * sizeof(*facts));
	assert_non_null(facts);
	for (size_t i = 0; i < N_ORIGINS; i++) {
		facts[i] = (struct origin_info){ .id = i + 1,
						 .server = "o.test:80",
						 .weight = 1,
						 .reason = "",
						 .ejection = stage->stats[i]->outcomes.ejection };
		facts[i].stats = i < n_origins ? origin_stats_ref(stage->stats[i]) : NULL;
		assert_true(addr_parse(SPAN_LIT("127.0.0.1:1"), &facts[i].addr));
	}
	view->pools[0] = (struct origin_pool_info){ .name = "app",
						    .origins = facts,
						    .n_origins = n_origins };
	origin_pool_complete(&view->pools[0], stage->conf.panic_below_pct);
	assert_int_equal(ejector_set(stage->ejector, &stage->conf, view), 0);
	origin_view_unref(stage->view);
	stage->view = view;
}

static void on_change(void *arg)
{
	struct stage *stage = arg;

	stage->n_changes++;
	view_give(stage, N_ORIGINS);
}

static mono_t passed_at(uint64_t id, void *arg)
{
	const struct stage *stage = arg;

	return id == 1 ? stage->passed_at : MONO_ZERO;
}

static void stage_open(struct stage *stage)
{
	*stage = (struct stage){
		.conf = { .name = "app",
			  .max_fails = 2,
			  .fail_timeout_ms = 100,
			  .panic_below_pct = 70,
			  .outlier_detection = { .window_ms = 1000,
						 .ejection_time_ms = 100,
						 .max_ejection_time_ms = 100,
						 .max_ejected_pct = 100,
						 .return_on_check = true } },
	};
	assert_int_equal(loop_new("test", &stage->loop), 0);
	for (size_t i = 0; i < N_ORIGINS; i++) {
		stage->stats[i] = origin_stats_new(i + 1);
		assert_non_null(stage->stats[i]);
	}
	const struct ejector_setup setup = {
		.loop = stage->loop, .on_change = on_change, .passed_at = passed_at, .arg = stage
	};
	assert_int_equal(ejector_new(&setup, &stage->ejector), 0);
}

static void stage_close(struct stage *stage)
{
	ejector_free(stage->ejector);
	origin_view_unref(stage->view);
	for (size_t i = 0; i < N_ORIGINS; i++)
		origin_stats_unref(stage->stats[i]);
	loop_free(stage->loop);
	metrics_reset();
}

static void leave_hanging(const struct stage *stage, size_t i)
{
	for (unsigned k = 0; k < 2; k++)
		origin_record_result(&stage->stats[i]->outcomes, ORIGIN_UNANSWERED);
}

static enum ejection_state standing(const struct stage *stage, size_t i)
{
	return stage->view->pools[0].origins[i].ejection;
}

static int64_t metric(const char *name)
{
	return metric_read(name, "pool=\"app\"");
}

static void who_fails_is_out_until_a_request_is_answered(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	leave_hanging(&stage, 0); /* before it was judged: that is forgotten */
	view_give(&stage, N_ORIGINS);
	leave_hanging(&stage, 1);
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 1) == ORIGIN_EJECTED);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
	assert_int_equal(metric("meridian_edge_pool_ejections_total"), 1);
	assert_int_equal(metric("meridian_edge_pool_ejected"), 1);
	assert_int_equal(metric("meridian_edge_pool_panics"), 1);
	assert_string_equal(ejector_find(stage.ejector, 2)->reason,
			    "2 requests without a response within 0.1 s");
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 1) == ORIGIN_HALF_OPEN);
	assert_true(origin_half_open_claim(&stage.stats[1]->outcomes));
	origin_half_open_end(&stage.stats[1]->outcomes, ORIGIN_OK);
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 1) == ORIGIN_ACTIVE);
	assert_int_equal(stage.n_changes, 3);
	assert_int_equal(metric("meridian_edge_pool_panics"), 0);
	stage_close(&stage);
}

static void check_that_began_after_it_brings_it_back(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage.conf.fail_timeout_ms = 3600000;
	stage.passed_at = mono_read();
	view_give(&stage, N_ORIGINS);
	leave_hanging(&stage, 0);
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 0) == ORIGIN_EJECTED);
	stage.passed_at = mono_add_ms(mono_read(), 1);
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 0) == ORIGIN_ACTIVE);
	stage_close(&stage);
}

static void configuration_that_ejects_nobody_lets_all_back(void **state)
{
	struct stage stage;
	struct pool_conf other;

	(void)state;
	stage_open(&stage);
	stage.conf.fail_timeout_ms = 3600000;
	view_give(&stage, N_ORIGINS);
	leave_hanging(&stage, 0);
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 0) == ORIGIN_EJECTED);
	other = stage.conf;
	other.max_fails = 0;
	assert_int_equal(ejector_set(stage.ejector, &other, stage.view), 0);
	assert_null(ejector_find(stage.ejector, 1));
	stage.conf.max_fails = 0;
	EDGE_LOOP_UNTIL(stage.loop, standing(&stage, 0) == ORIGIN_ACTIVE);
	stage_close(&stage);
}

static void origin_that_has_gone_is_forgotten(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	view_give(&stage, N_ORIGINS);
	assert_non_null(ejector_find(stage.ejector, 3));
	view_give(&stage, 2);
	assert_null(ejector_find(stage.ejector, 3));
	stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_fails_is_out_until_a_request_is_answered),
		cmocka_unit_test(check_that_began_after_it_brings_it_back),
		cmocka_unit_test(configuration_that_ejects_nobody_lets_all_back),
		cmocka_unit_test(origin_that_has_gone_is_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
