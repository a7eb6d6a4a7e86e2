/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the order of the output filters and of the clean-up list.
 */
#include "tests/unit/edge/exchange/stage.h"

#include "edge/exchange/state_machine/api.h"

static char calls[16]; /* one letter for each call of a hook */

static void record_call(void *letter)
{
	calls[strlen(calls)] = *(const char *)letter;
}

static void record_cancel(void *arg)
{
	(void)arg;
	calls[strlen(calls)] = '!';
}

struct test_filter {
	struct body_filter filter;
	char letter;
};

static void record_filter(void *filter)
{
	record_call(&CONTAINER_OF(filter, struct test_filter, filter)->letter);
}

static int record_body(struct body_filter *filter, struct chain *body, bool end)
{
	record_filter(filter);
	return body_filter_pass(filter, body, end);
}

static int record_resume(struct body_filter *filter)
{
	record_filter(filter);
	return FILTER_READY;
}

static void expect_calls(const char *expected)
{
	assert_string_equal(calls, expected);
	memset(calls, 0, sizeof(calls));
}

static void body_flows_forward_and_filters_resume_backward(void **state)
{
	struct test_filter filters[2];
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage.head.path = SPAN_LIT("/hello");
	stage.client.room = 2;
	stage_begin(&stage);
	for (size_t i = 0; i < ARRAY_LEN(filters); i++) {
		filters[i] = (struct test_filter){
			{ .body = record_body, .resume = record_resume, .release = record_filter },
			"ab"[i]
		};
		exchange_add_body_filter(stage.exchange, &filters[i].filter);
	}
	EDGE_LOOP_UNTIL(stage.loop, stage.client.body_len == 2);
	expect_calls("ab");
	stage.client.room = SIZE_MAX;
	stage.events->on_writable(stage.exchange);
	expect_calls("baab");
	assert_true(stage.client.ended);
	assert_string_equal(stage.client.body, "hello\n");
	stage_sent(&stage);
	expect_calls("ba");
	stage_close(&stage);
}

static void cleanups_run_once_in_reverse_order(void **state)
{
	char letters[] = "abc";
	struct exchange_cleanup cleanups[3];
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage_begin(&stage);
	for (size_t i = 0; i < ARRAY_LEN(cleanups); i++) {
		cleanups[i] =
			(struct exchange_cleanup){ .release = record_call, .arg = &letters[i] };
		exchange_add_cleanup(stage.exchange, &cleanups[i]);
	}
	cleanups[0].cancel = cleanups[1].cancel = record_cancel;
	exchange_remove_cleanup(stage.exchange, &cleanups[1]);
	exchange_fail(stage.exchange, REASON_TOTAL_TIMEOUT);
	expect_calls("!");
	stage.events->on_gone(TAKE(stage.exchange), REASON_CLIENT_GONE);
	expect_calls("ca");
	stage_close(&stage);
}

/* Compression takes 128 KiB in one loop iteration, so only a buffer before it empties the chain. */
static void proxy_headers_and_buffering_precede_compression(void **state)
{
	static uint8_t text[200000];
	int codings[] = { CODING_GZIP };
	struct chain body = { .n = 0 };
	struct stage stage;
	struct http_head head;

	(void)state;
	stage_open(&stage);
	stage.routes[0].proxy.buffer_response_bytes = sizeof(text);
	stage.routes[0].compress = (struct compress_conf){
		.set = true, .codings = codings, .n_codings = 1, .levels = { .gzip = 1 }
	};
	assert_int_equal(encoder_pool_new(1 << 20, &stage.env.encoders), 0);
	assert_int_equal(http_head_add(&stage.head, HTTP_NAME_ACCEPT_ENCODING, SPAN_LIT("gzip")),
			 0);
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_begun == 1);

	assert_int_equal(http_head_init(&head, &stage.arena), 0);
	head.status = 200;
	head.version_major = head.version_minor = 1;
	head.body = HTTP_BODY_STREAM;
	assert_int_equal(http_head_add(&head, HTTP_NAME_CONTENT_TYPE, SPAN_LIT("text/html")), 0);
	stage.origin.setup.events->on_head(stage.origin.setup.fetch, &head, false);
	assert_non_null(http_head_find(&head, HTTP_NAME_VIA));
	assert_true(span_eq(head.headers[head.n_headers - 1].name, SPAN_LIT("Content-Encoding")));

	chain_push(&body, (struct slice){ text, sizeof(text), NULL });
	stage_answer_body(&stage, &body, false);
	assert_true(chain_empty(&body));
	stage.events->on_gone(TAKE(stage.exchange), REASON_CLIENT_GONE);
	stage_close(&stage);
	encoder_pool_free(stage.env.encoders);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(body_flows_forward_and_filters_resume_backward),
		cmocka_unit_test(cleanups_run_once_in_reverse_order),
		cmocka_unit_test(proxy_headers_and_buffering_precede_compression),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
