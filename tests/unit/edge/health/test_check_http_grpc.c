/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/health/check_http: what is asked, and which answers pass.
 */
#include "tests/unit/edge/health/check_stage.h"

#define OK_OF(len) "HTTP/1.1 200 OK\r\nContent-Length: " len "\r\n\r\n"

static void request_is_as_configured(void **state)
{
	struct check_header_conf headers[] = { { "X-One", "1" }, { "x-two", "a b" } };
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, OK_OF("0"));
	stage.conf.http = (struct http_check_conf){ .set = true,
						    .method = "OPTIONS",
						    .path = "/h?x=1",
						    .host = "check.test",
						    .headers = headers,
						    .n_headers = 2 };
	assert_true(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "");
	assert_non_null(strstr(stage.stub.last, "OPTIONS /h?x=1 HTTP/1.1\r\n"));
	assert_non_null(strstr(stage.stub.last, "\r\nHost: check.test\r\n"));
	assert_non_null(strstr(stage.stub.last, "\r\nX-One: 1\r\n"));
	assert_non_null(strstr(stage.stub.last, "\r\nx-two: a b\r\n"));
	assert_non_null(strstr(stage.stub.last, "\r\nUser-Agent: meridian-probe\r\n"));
	check_stage_close(&stage);
}

static void statuses_pass_as_configured(void **state)
{
	static const char *const these[] = { "204", "5xx" };
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, OK_OF("0"));
	stage.conf.http.set = true;
	assert_true(check_stage_ask(&stage));
	stage.target.expect = status_set_of(these, 2);
	assert_false(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "status 200");
	stage.stub.answer = "HTTP/1.1 503 No\r\nContent-Length: 0\r\n\r\n";
	assert_true(check_stage_ask(&stage));
	check_stage_close(&stage);
}

static void body_must_hold_the_word(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, OK_OF("9") "I am fine");
	stage.conf.http.set = true;
	stage.conf.http.body = "am fi";
	assert_true(check_stage_ask(&stage));
	stage.conf.http.body = "healthy";
	assert_false(check_stage_ask(&stage));
	assert_string_equal(stage.reason, "status 200, but the body lacks the expected text");
	check_stage_close(&stage);
}

static void long_body_is_looked_at_as_far_as_it_goes(void **state)
{
	static char answer[200 * 1024];
	struct check_stage stage;
	int n = snprintf(answer, sizeof(answer), OK_OF("131072"));

	(void)state;
	memset(answer + n, 'x', 131072);
	answer[n + 131072] = '\0';
	check_stage_open(&stage, answer);
	stage.conf.http.set = true;
	stage.conf.http.body = "xxx";
	assert_true(check_stage_ask(&stage));
	stage.conf.http.body = "y";
	assert_false(check_stage_ask(&stage));
	check_stage_close(&stage);
}

static void who_closes_fails_with_a_reason(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, NULL);
	stage.conf.http.set = true;
	assert_false(check_stage_ask(&stage));
	assert_true(stage.reason[0]);
	check_stage_close(&stage);
}

static void cancelled_check_says_nothing(void **state)
{
	struct check_stage stage;

	(void)state;
	check_stage_open(&stage, OK_OF("0"));
	stage.conf.http.set = true;
	assert_int_equal(check_start(&stage.target, check_stage_on_result, &stage, &stage.check),
			 0);
	check_cancel(stage.check);
	check_cancel(NULL);
	assert_int_equal(loop_turn(stage.loop, 0), 0);
	assert_int_equal(stage.n_results, 0);
	check_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(request_is_as_configured),
		cmocka_unit_test(statuses_pass_as_configured),
		cmocka_unit_test(body_must_hold_the_word),
		cmocka_unit_test(long_body_is_looked_at_as_far_as_it_goes),
		cmocka_unit_test(who_closes_fails_with_a_reason),
		cmocka_unit_test(cancelled_check_says_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
