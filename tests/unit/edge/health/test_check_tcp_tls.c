/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/health/check_conn: connections, and words on them. TLS is in tests/e2e.
 */
#include "tests/unit/edge/health/check_stage.h"

static void connection_is_enough_when_nothing_is_expected(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "never");
	stage.conf.tcp.set = true;
	assert_true(check_stage_ask(&stage));
	check_stage_close(&stage);
}

static void answer_must_hold_the_word(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "+PONG\r\n");
	stage.conf.tcp =
		(struct conn_check_conf){ .set = true, .send = "PING\r\n", .expect = "PONG" };
	assert_true(check_stage_ask(&stage));
	assert_string_equal(stage.stub.last, "PING\r\n");
	stage.conf.tcp.expect = "OK";
	assert_false(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "closed before the expected reply");
	check_stage_close(&stage);
}

static void answer_without_end_is_another(void **state)
{
	static char answer[8192];
	struct check_stage stage;

	(void)state;
	memset(answer, 'x', sizeof(answer) - 1);
	check_stage_open(&stage, answer);
	stage.conf.tcp = (struct conn_check_conf){ .set = true, .send = "?", .expect = "y" };
	assert_false(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "the reply lacks the expected text");
	check_stage_close(&stage);
}

static void silence_ends_with_the_timeout(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "never"); /* it speaks when it was spoken to */
	stage.conf.tcp = (struct conn_check_conf){ .set = true, .expect = "hello" };
	stage.conf.timeout_ms = 20;
	assert_false(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "timeout while waiting for the reply");
	check_stage_close(&stage);
}

static void nobody_there_is_a_failure_with_a_reason(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "");
	stage.conf.tcp.set = true;
	addr_set_port(&stage.target.addr, 1);
	assert_false(check_stage_ask(&stage));
	assert_true(stage.reason[0]);
	check_stage_close(&stage);
}

static void origin_that_wants_a_proxy_header_gets_one(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "ok");
	stage.conf.tcp = (struct conn_check_conf){ .set = true, .expect = "ok" };
	stage.target.proxy_header = true;
	assert_true(check_stage_ask(&stage));
	assert_string_equal(stage.stub.last, "PROXY UNKNOWN\r\n");
	check_stage_close(&stage);
}

static void cancelled_check_says_nothing(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, "ok");
	stage.conf.tcp.set = true;
	assert_int_equal(check_start(&stage.target, check_stage_on_result, &stage, &stage.check),
			 0);
	check_cancel(stage.check);
	assert_int_equal(loop_turn(stage.loop, 0), 0);
	assert_int_equal(stage.n_results, 0);
	check_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(connection_is_enough_when_nothing_is_expected),
		cmocka_unit_test(answer_must_hold_the_word),
		cmocka_unit_test(answer_without_end_is_another),
		cmocka_unit_test(silence_ends_with_the_timeout),
		cmocka_unit_test(nobody_there_is_a_failure_with_a_reason),
		cmocka_unit_test(origin_that_wants_a_proxy_header_gets_one),
		cmocka_unit_test(cancelled_check_says_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
