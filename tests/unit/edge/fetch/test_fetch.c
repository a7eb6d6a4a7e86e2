/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/fetch/fetch: when it tries again, and where.
 */
#include "tests/unit/edge/exchange/stage.h"

#include "edge/fetch/fetch_priv.h"
#include "tests/unit/edge/fsm.h"

static void drawing_and_code_agree(void **state)
{
	const char *names[FETCH_N_STATES] = {
		[FETCH_IDLE] = "IDLE", [FETCH_QUEUE] = "QUEUE", [FETCH_TRY] = "TRY",
		[FETCH_BODY] = "BODY", [FETCH_ENDED] = "ENDED",
	};

	(void)state;
	const struct fsm fsm = { "docs/internals/fsm/fetch.dot", names, fetch_transitions,
				 FETCH_N_STATES };
	fsm_compare(&fsm);
}

static void drawing_and_code_of_a_try_agree(void **state)
{
	const char *names[FETCH_TRY_N_STATES] = {
		[FETCH_TRY_NONE] = "NONE",
		[FETCH_TRY_CONNECT] = "CONNECT",
		[FETCH_TRY_HEAD] = "HEAD",
		[FETCH_TRY_BODY] = "BODY",
	};

	(void)state;
	const struct fsm fsm = { "docs/internals/fsm/fetch_try.dot", names, fetch_try_transitions,
				 FETCH_TRY_N_STATES };
	fsm_compare(&fsm);
}

static int64_t n_retries(void)
{
	return metric_read("meridian_edge_origin_retries_total", NULL);
}

/* The whole of a request, with a response without a body. */
static void serve_one(struct stage *stage)
{
	unsigned before = stage->origin.n_begun;

	stage_begin(stage);
	EDGE_LOOP_UNTIL(stage->loop, stage->origin.n_begun == before + 1);
	stage_answer(stage, 200, true);
	stage_done(stage);
	stage_sent(stage);
}

static void refused_connection_is_tried_at_another_origin(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	close(stage.fds[0]);
	stage.fds[0] = -1;
	for (int i = 0; i < 4; i++)
		serve_one(&stage);
	assert_int_equal(stage_ended("done"), 4);
	assert_true(n_retries() >= 1);
	stage_close(&stage);
}

static void nobody_left_gives_the_last_failure(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	for (size_t i = 0; i < STAGE_ORIGINS; i++) {
		close(stage.fds[i]);
		stage.fds[i] = -1;
	}
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_int_equal(stage.client.status, 502);
	stage_sent(&stage);
	assert_int_equal(stage_ended("origin-connect"), 1);
	assert_int_equal(metric_read("meridian_edge_origin_connect_failures_total", NULL), 2);
	stage_close(&stage);
}

static void nobody_up_gives_503(void **state)
{
	static const bool none[] = { false, false };
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage_origins(&stage, none);
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_int_equal(stage.client.status, 503);
	stage_sent(&stage);
	assert_int_equal(stage_ended("no-origin"), 1);
	stage_close(&stage);
}

static void kept_connection_that_was_closed_gets_a_second_chance_at_the_same_origin(void **state)
{
	static const bool first[] = { true, false };
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage_origins(&stage, first);
	stage.pool.retry.max_tries = 2;
	serve_one(&stage);
	stage_begin(&stage);
	assert_int_equal(stage.origin.n_begun, 2); /* at once: it was kept */
	assert_true(stage.origin.setup.reused);
	stage_fail(&stage, REASON_ORIGIN_CLOSED, true);
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_begun == 3);
	assert_false(stage.origin.setup.reused);
	stage_answer(&stage, 200, true);
	stage_done(&stage);
	stage_sent(&stage);
	assert_int_equal(n_retries(), 1);
	stage_close(&stage);
}

static void request_that_may_have_been_acted_on_is_not_repeated(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_begun == 1);
	stage_fail(&stage, REASON_ORIGIN_CLOSED, false);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_int_equal(stage.client.status, 502);
	assert_int_equal(stage.origin.n_begun, 1);
	stage_sent(&stage);
	stage_close(&stage);
}

static void request_whose_body_was_begun_is_not_repeated(void **state)
{
	struct stage stage;
	struct chain body = { .n = 0 };

	(void)state;
	stage_open(&stage);
	stage.head.body = HTTP_BODY_STREAM;
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.n_wants == 1);
	chain_push(&body, (struct slice){ (const uint8_t *)"x", 1, NULL });
	stage.events->on_body(stage.exchange, &body, false);
	stage_fail(&stage, REASON_ORIGIN_CLOSED, true);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_int_equal(stage.client.status, 502);
	assert_int_equal(n_retries(), 0);
	stage_sent(&stage);
	stage_close(&stage);
}

/* It is too long to be held, and its first bytes come while the second origin is connected to. */
static void body_that_comes_between_two_origins_is_not_lost(void **state)
{
	struct stage stage;
	struct chain body = { .n = 0 };

	(void)state;
	stage_open(&stage);
	stage.head.method = HTTP_METHOD_PUT;
	stage.head.body = HTTP_BODY_LENGTH;
	stage.head.has_length = true;
	stage.head.body_length = 1000;
	stage.pool.retry.causes |= 1u << RETRY_STATUS;
	status_set_add(&stage.pool.retry.statuses, (struct status_range){ 503, 503 });
	stage.pool.retry.may_duplicate = true;
	stage.pool.retry.max_body_bytes = 100;
	stage.pool.retry.budget_floor = 10;
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.n_wants == 1);
	stage_answer(&stage, 503, true);
	chain_push(&body, (struct slice){ (const uint8_t *)"one", 3, NULL });
	stage.events->on_body(stage.exchange, &body, false);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.n_wants == 2);
	assert_int_equal(stage.origin.body_len, 3);
	stage_answer(&stage, 200, true);
	stage_done(&stage);
	stage_sent(&stage);
	stage_close(&stage);
}

/* A PUT whose first origin breaks off after some of the body: the number of origins asked. */
static unsigned put_and_break(struct stage *stage)
{
	struct chain body = { .n = 0 };

	stage->head.method = HTTP_METHOD_PUT;
	stage->head.body = HTTP_BODY_STREAM;
	stage->pool.retry.causes |= 1u << RETRY_RESET;
	stage->pool.retry.may_duplicate = true;
	stage->pool.retry.max_body_bytes = 100;
	stage->pool.retry.budget_floor = 10;
	stage_begin(stage);
	EDGE_LOOP_UNTIL(stage->loop, stage->client.n_wants == 1);
	chain_push(&body, (struct slice){ (const uint8_t *)"one", 3, NULL });
	stage->events->on_body(stage->exchange, &body, false);
	assert_int_equal(stage->origin.body_len, 3);
	stage->origin.body_len = 0;
	stage_fail(stage, REASON_ORIGIN_CLOSED, false);
	EDGE_LOOP_UNTIL(stage->loop, stage->client.ended || stage->client.n_wants == 2);
	return stage->origin.n_begun;
}

static void body_that_is_held_goes_to_the_next_origin_and_goes_on(void **state)
{
	struct stage stage;
	struct chain body = { .n = 0 };

	(void)state;
	stage_open(&stage);
	assert_int_equal(put_and_break(&stage), 2);
	assert_int_equal(stage.origin.body_len, 3);
	chain_push(&body, (struct slice){ (const uint8_t *)"two", 3, NULL });
	stage.events->on_body(stage.exchange, &body, true);
	assert_int_equal(stage.origin.body_len, 6);
	assert_true(stage.origin.ended);
	stage_answer(&stage, 200, true);
	stage_done(&stage);
	stage_sent(&stage);
	stage_close(&stage);
}

static void body_is_not_held_when_blocks_are_short(void **state)
{
	struct stage stage;
	struct block *blocks[40];

	(void)state;
	stage_open(&stage);
	for (size_t i = 0; i < ARRAY_LEN(blocks); i++)
		blocks[i] = slab_take(stage.slab);
	assert_int_equal(put_and_break(&stage), 1);
	assert_int_equal(stage.client.status, 502);
	stage_sent(&stage);
	for (size_t i = 0; i < ARRAY_LEN(blocks); i++)
		block_unref(blocks[i]);
	stage_close(&stage);
}

static void retries_have_a_limit(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage.pool.retry.max_tries = 1;
	close(stage.fds[0]);
	close(stage.fds[1]);
	stage.fds[0] = stage.fds[1] = -1;
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_int_equal(n_retries(), 0);
	assert_int_equal(metric_read("meridian_edge_origin_connects_total", NULL), 1);
	stage_sent(&stage);
	stage_close(&stage);
}

static void origin_that_is_dropped_meanwhile_still_ends_its_response(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_begun == 1);
	pool_clear(stage.pool.pool);
	assert_int_equal(origin_set_update(stage.pool.origins, NULL, 0), 0);
	stage_answer(&stage, 200, true);
	stage_done(&stage); /* its connection is closed, not kept */
	stage_sent(&stage);
	assert_int_equal(metric_read("meridian_edge_origin_connections_kept", NULL), 0);
	stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drawing_and_code_agree),
		cmocka_unit_test(drawing_and_code_of_a_try_agree),
		cmocka_unit_test(refused_connection_is_tried_at_another_origin),
		cmocka_unit_test(nobody_left_gives_the_last_failure),
		cmocka_unit_test(nobody_up_gives_503),
		cmocka_unit_test(
			kept_connection_that_was_closed_gets_a_second_chance_at_the_same_origin),
		cmocka_unit_test(request_that_may_have_been_acted_on_is_not_repeated),
		cmocka_unit_test(request_whose_body_was_begun_is_not_repeated),
		cmocka_unit_test(body_that_comes_between_two_origins_is_not_lost),
		cmocka_unit_test(body_that_is_held_goes_to_the_next_origin_and_goes_on),
		cmocka_unit_test(body_is_not_held_when_blocks_are_short),
		cmocka_unit_test(retries_have_a_limit),
		cmocka_unit_test(origin_that_is_dropped_meanwhile_still_ends_its_response),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
