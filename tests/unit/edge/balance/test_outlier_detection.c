/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/outlier: who is ejected, for how long, and who never is.
 */
#include "tests/unit/edge/balance/outlier_stage.h"

#include <string.h>

#include "core/base/rng.h"

static enum ejection_state standing(const struct outlier_stage *stage, size_t i)
{
	return stage->outliers[i].state;
}

static void rows_eject_as_configured(void **state)
{
	static const struct {
		uint32_t max_fails, by_5xx, by_gateway, by_unanswered;
		const char *results;
		bool ejected;
		enum outlier_cause cause;
	} rows[] = {
		{ .results = "--------------------" },
		{ .max_fails = 3, .results = "-.-.-", .ejected = true, OUTLIER_MAX_FAILS },
		{ .max_fails = 3, .results = "-.-.geee" },
		{ .by_5xx = 5, .results = "eg-ee", .ejected = true, OUTLIER_5XX },
		{ .by_5xx = 5, .results = "eg-e.eg-e" },
		{ .by_5xx = 5, .results = "eeeee.......", .ejected = true, OUTLIER_5XX },
		{ .by_gateway = 3, .results = "gge-ge" },
		{ .by_gateway = 3, .results = "eg-ge", .ejected = true, OUTLIER_GATEWAY_ERRORS },
		{ .by_unanswered = 2, .results = "-g-e-.-" },
		{ .by_unanswered = 2, .results = "g--g", .ejected = true, OUTLIER_UNANSWERED },
		{ 9, 3, 2, 1, "-", true, OUTLIER_UNANSWERED },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct outlier_stage stage;
		outlier_stage_open(&stage, 3);
		stage.conf.max_fails = rows[i].max_fails;
		stage.conf.outlier_detection.consecutive_5xx = rows[i].by_5xx;
		stage.conf.outlier_detection.consecutive_gateway_errors = rows[i].by_gateway;
		stage.conf.outlier_detection.consecutive_unanswered = rows[i].by_unanswered;
		outlier_stage_run(&stage, 1, rows[i].results);
		outlier_stage_look(&stage);
		assert_int_equal(standing(&stage, 1),
				 rows[i].ejected ? ORIGIN_EJECTED : ORIGIN_ACTIVE);
		assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
		if (rows[i].ejected)
			assert_int_equal(stage.outliers[1].cause, rows[i].cause);
	}
}

static void fails_count_within_their_time_alone(void **state)
{
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 2);
	stage.conf.max_fails = 3;
	for (int i = 0; i < 20; i++) {
		outlier_stage_run(&stage, 0, "-...");
		outlier_stage_wait(&stage, 5600);
	}
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
	for (int i = 0; i < 3; i++) {
		outlier_stage_run(&stage, 0, "-...");
		outlier_stage_wait(&stage, 2000);
	}
	assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
	assert_string_equal(stage.outliers[0].reason, "3 requests without a response within 10 s");
}

static void max_fails_puts_out_for_its_time_and_then_one_request_tries(void **state)
{
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 2);
	stage.conf.max_fails = 1;
	outlier_stage_run(&stage, 0, "-");
	for (int i = 0; i < 3; i++) {
		outlier_stage_look(&stage);
		outlier_stage_wait(&stage, 9800);
		assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
		outlier_stage_wait(&stage, 200); /* never longer than that */
		assert_int_equal(standing(&stage, 0), ORIGIN_HALF_OPEN);
		outlier_stage_wait(&stage, 60000);
		assert_int_equal(standing(&stage, 0), ORIGIN_HALF_OPEN); /* nobody has come */
		outlier_stage_run(&stage, 0, "-");
	}
	outlier_stage_look(&stage);
	outlier_stage_wait(&stage, 10000);
	outlier_stage_run(&stage, 0, "e"); /* an answer is an answer */
	outlier_stage_look(&stage);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
	outlier_stage_wait(&stage, 1000);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
}

/* How long it is out now. */
static int64_t out_ms(const struct outlier *outlier)
{
	return mono_diff_ms(outlier->until, outlier->ejected_at);
}

static void time_grows_up_to_its_limit_and_is_forgotten(void **state)
{
	static const int64_t expected_ms[] = { 30000, 60000, 90000, 100000, 100000 };
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 2);
	stage.conf.outlier_detection.consecutive_5xx = 2;
	stage.conf.outlier_detection.max_ejection_time_ms = 100000;
	for (size_t i = 0; i < ARRAY_LEN(expected_ms); i++) {
		/* By a trial that fails, or anew when it was just back. */
		outlier_stage_run(&stage, 0, i % 2 ? "e" : ".ee");
		outlier_stage_look(&stage);
		outlier_stage_run(&stage, 0, i % 2 ? "" : "ee");
		outlier_stage_look(&stage);
		assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
		assert_int_equal(out_ms(&stage.outliers[0]), expected_ms[i]);
		outlier_stage_wait(&stage, expected_ms[i]);
	}
	outlier_stage_run(&stage, 0, ".");
	outlier_stage_wait(&stage, 5 * 30000 + OUTLIER_STAGE_LOOK_MS);
	outlier_stage_run(&stage, 0, "ee");
	outlier_stage_look(&stage);
	assert_int_equal(out_ms(&stage.outliers[0]), 30000);
}

static void passing_check_brings_back_who_did_not_answer(void **state)
{
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 4);
	stage.conf.outlier_detection.consecutive_5xx = 5;
	stage.conf.outlier_detection.consecutive_unanswered = 2;
	outlier_stage_run(&stage, 0, "--");
	outlier_stage_run(&stage, 1, "eeeee");
	outlier_stage_look(&stage);
	stage.members[0].passed = stage.members[1].passed = true;
	outlier_stage_wait(&stage, 1000);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
	assert_int_equal(standing(&stage, 1), ORIGIN_EJECTED);

	stage.conf.outlier_detection.return_on_check = false;
	outlier_stage_run(&stage, 0, "--");
	outlier_stage_wait(&stage, 1000);
	assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
}

static size_t n_out(const struct outlier_stage *stage)
{
	size_t n = 0;

	for (size_t i = 0; i < stage->n; i++)
		n += standing(stage, i) != ORIGIN_ACTIVE;
	return n;
}

static void no_more_than_the_ceiling_is_out(void **state)
{
	static const struct {
		size_t n;
		uint32_t max_ejected_pct;
		size_t n_out, n_out_by_fails;
	} rows[] = {
		{ 1, 100, 0, 0 }, { 2, 100, 1, 1 }, { 2, 10, 1, 1 }, { 3, 50, 1, 2 },
		{ 4, 50, 2, 3 },  { 10, 30, 3, 9 }, { 10, 1, 1, 9 }, { 10, 100, 9, 9 },
	};

	(void)state;
	for (size_t i = 0; i < 2 * ARRAY_LEN(rows); i++) {
		bool by_fails = i % 2;
		struct outlier_stage stage;
		size_t n_withheld = 0;
		outlier_stage_open(&stage, rows[i / 2].n);
		stage.conf.outlier_detection.max_ejected_pct = rows[i / 2].max_ejected_pct;
		stage.conf.max_fails = by_fails ? 2 : 0;
		stage.conf.outlier_detection.consecutive_unanswered = by_fails ? 0 : 2;
		for (int round = 0; round < 10; round++) {
			for (size_t j = 0; j < stage.n; j++)
				outlier_stage_run(&stage, j, "--");
			stage.now = mono_add_ms(stage.now, OUTLIER_STAGE_LOOK_MS);
			outlier_stage_look(&stage);
			for (size_t j = 0; j < stage.n; j++)
				n_withheld += stage.members[j].event == OUTLIER_WITHHELD;
		}
		size_t expected = by_fails ? rows[i / 2].n_out_by_fails : rows[i / 2].n_out;
		assert_int_equal(n_out(&stage), expected);
		assert_int_equal(n_withheld, stage.n - expected); /* each is told once */
	}
}

static void who_is_out_is_used_when_nobody_else_is_left(void **state)
{
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 3);
	stage.conf.outlier_detection.consecutive_5xx = 3;
	outlier_stage_run(&stage, 0, "eee");
	stage.members[2].has_weight = false; /* new clients cannot go there */
	outlier_stage_look(&stage);
	assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
	stage.members[1].up = false;
	outlier_stage_look(&stage);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
	assert_string_equal(stage.outliers[0].reason, "no other origin is usable");
}

static void who_gets_no_new_clients_needs_no_trial(void **state)
{
	struct outlier_stage stage;

	(void)state;
	outlier_stage_open(&stage, 3);
	stage.conf.outlier_detection.consecutive_5xx = 3;
	stage.members[0].has_weight = false;
	outlier_stage_run(&stage, 0, "eee");
	outlier_stage_look(&stage);
	assert_int_equal(standing(&stage, 0), ORIGIN_EJECTED);
	outlier_stage_wait(&stage, 30000);
	assert_int_equal(standing(&stage, 0), ORIGIN_ACTIVE);
}

/* ---- compared with the others ------------------------------------------------------------------
 */

static void failure_rate_is_compared_with_the_median(void **state)
{
	static const struct {
		unsigned n, n_requests, failing[4]; /* of them, by origin */
		bool ejected;                       /* the first */
	} rows[] = {
		{ 4, 200, { 60, 0, 2, 0 }, true },    { 4, 200, { 40, 0, 2, 0 }, false },
		{ 4, 200, { 80, 30, 30, 0 }, false }, { 4, 200, { 100, 30, 30, 0 }, true },
		{ 4, 99, { 60, 0, 0, 0 }, false },    { 2, 200, { 60, 0 }, false },
		{ 3, 200, { 60, 0, 0 }, true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct outlier_stage stage;
		outlier_stage_open(&stage, rows[i].n);
		stage.conf.outlier_detection.failure_rate = (struct outlier_rate_conf){
			.set = true, .factor = 3, .above_pct = 20, .min_requests = 100
		};
		outlier_stage_look(&stage);
		for (size_t j = 0; j < rows[i].n; j++) {
			for (unsigned k = 0; k < rows[i].n_requests; k++)
				outlier_stage_run(&stage, j, k < rows[i].failing[j] ? "e" : ".");
		}
		outlier_stage_wait(&stage, 10000);
		assert_int_equal(n_out(&stage), rows[i].ejected);
		assert_int_equal(standing(&stage, 0),
				 rows[i].ejected ? ORIGIN_EJECTED : ORIGIN_ACTIVE);
	}
}

static void latency_is_compared_with_the_median(void **state)
{
	static const struct {
		uint32_t ms[4];
		size_t n_out;
	} rows[] = {
		{ { 100, 10, 10, 10 }, 1 },  { { 100, 40, 40, 40 }, 0 },
		{ { 40, 1, 1, 1 }, 0 }, /* who cares */
		{ { 200, 100, 10, 10 }, 2 }, { { 300, 200, 100, 10 }, 0 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct outlier_stage stage;
		outlier_stage_open(&stage, 4);
		stage.conf.outlier_detection.latency = (struct outlier_latency_conf){
			.set = true, .factor = 3, .above_ms = 50, .min_requests = 100
		};
		outlier_stage_look(&stage);
		for (size_t j = 0; j < 400; j++)
			outlier_stage_result(&stage, j % 4, ORIGIN_OK, rows[i].ms[j % 4] * 1000);
		outlier_stage_wait(&stage, 10000);
		assert_int_equal(n_out(&stage), rows[i].n_out);
		assert_int_equal(strncmp(stage.outliers[0].reason, "responses take ", 15) == 0,
				 rows[i].n_out > 0);
	}
}

/* ---- a day in small ----------------------------------------------------------------------------
 */

enum { SIM_ORIGINS = 20, SIM_REQUESTS_PER_LOOK = 800, SIM_MS = 10 * 60 * 1000 };

struct sim {
	struct outlier_stage stage;
	struct rng rng;
	int64_t out_ms[SIM_ORIGINS];
	size_t most_out;
};

/* One request in a hundred fails anywhere, latencies are spread over a factor of 30, and one in
 * fifty takes seconds. Origin 0 is ten times slower, origin 1 fails 40 of 100. */
static void sim_request(struct sim *sim, size_t i)
{
	uint32_t latency_us = (uint32_t)(2000 << rng_below(&sim->rng, 6));
	bool fails = rng_below(&sim->rng, 100) < (i == 1 ? 40 : 1);

	if (rng_below(&sim->rng, 50) == 0)
		latency_us += 3000000;
	outlier_stage_result(&sim->stage, i, fails ? ORIGIN_ERROR : ORIGIN_OK,
			     i == 0 ? latency_us * 10 : latency_us);
}

static void sim_look(struct sim *sim)
{
	struct outlier_stage *stage = &sim->stage;

	for (unsigned k = 0; k < SIM_REQUESTS_PER_LOOK; k++) {
		size_t i = rng_below(&sim->rng, SIM_ORIGINS);
		if (standing(stage, i) == ORIGIN_ACTIVE ||
		    (standing(stage, i) == ORIGIN_HALF_OPEN && k == 0))
			sim_request(sim, i);
	}
	outlier_stage_wait(stage, OUTLIER_STAGE_LOOK_MS);
	sim->most_out = MAX(sim->most_out, n_out(stage));
	for (size_t i = 0; i < SIM_ORIGINS; i++)
		sim->out_ms[i] += standing(stage, i) == ORIGIN_ACTIVE ? 0 : OUTLIER_STAGE_LOOK_MS;
}

static void the_bad_are_out_most_of_the_time_and_the_good_never(void **state)
{
	struct sim sim = { 0 };
	struct outliers_conf *conf = &sim.stage.conf.outlier_detection;

	(void)state;
	rng_seed(&sim.rng, 7);
	outlier_stage_open(&sim.stage, SIM_ORIGINS);
	conf->consecutive_5xx = 5;
	conf->failure_rate = (struct outlier_rate_conf){
		.set = true, .factor = 3, .above_pct = 20, .min_requests = 100
	};
	conf->latency = (struct outlier_latency_conf){
		.set = true, .factor = 3, .above_ms = 50, .min_requests = 100
	};
	for (int64_t ms = 0; ms < SIM_MS; ms += OUTLIER_STAGE_LOOK_MS)
		sim_look(&sim);
	assert_in_range(sim.out_ms[0], SIM_MS * 7 / 10, SIM_MS);
	assert_in_range(sim.out_ms[1], SIM_MS * 7 / 10, SIM_MS);
	for (size_t i = 2; i < SIM_ORIGINS; i++)
		assert_int_equal(sim.out_ms[i], 0);
	assert_int_equal(sim.most_out, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rows_eject_as_configured),
		cmocka_unit_test(fails_count_within_their_time_alone),
		cmocka_unit_test(max_fails_puts_out_for_its_time_and_then_one_request_tries),
		cmocka_unit_test(time_grows_up_to_its_limit_and_is_forgotten),
		cmocka_unit_test(passing_check_brings_back_who_did_not_answer),
		cmocka_unit_test(no_more_than_the_ceiling_is_out),
		cmocka_unit_test(who_is_out_is_used_when_nobody_else_is_left),
		cmocka_unit_test(who_gets_no_new_clients_needs_no_trial),
		cmocka_unit_test(failure_rate_is_compared_with_the_median),
		cmocka_unit_test(latency_is_compared_with_the_median),
		cmocka_unit_test(the_bad_are_out_most_of_the_time_and_the_good_never),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
