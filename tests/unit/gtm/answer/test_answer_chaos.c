/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "tests/unit/gtm/answer/dns_stage.h"

enum { TXT = 16, CLASS_AT_END = 1 };

static int set_up(void **state)
{
	*state = stage_new();
	return 0;
}

static int tear_down(void **state)
{
	stage_free(*state);
	return 0;
}

static void ask_chaos(struct stage *stage, const char *name, uint16_t type, struct reply *ret_reply)
{
	uint8_t packet[512], out[DNS_MAX_UDP];
	size_t len =
		stage_query(&(struct ask){ .name = name, .type = type }, packet, sizeof(packet));

	packet[len - CLASS_AT_END] = CLASS_CH;
	size_t n = answer_make(&stage->serving, span_of(packet, len), &stage->resolver, ANSWER_UDP,
			       out, sizeof(out));
	assert_true(reply_parse(span_of(out, n), ret_reply));
}

static void who_answers_is_told_where_the_configuration_says_so(void **state)
{
	struct reply reply; /* RFC 4892 2 */

	ask_chaos(*state, "ID.server", TXT, &reply);
	assert_int_equal(reply.rcode, RCODE_NOERROR);
	assert_int_equal(reply.n_records, 1);
	assert_string_equal(reply.records[0].data, "host-1");
	assert_int_equal(reply.records[0].class, CLASS_CH);
	ask_chaos(*state, "hostname.bind", TXT, &reply);
	assert_string_equal(reply.records[0].data, "host-1");

	ask_chaos(*state, "version.bind", TXT, &reply); /* not configured */
	assert_int_equal(reply.rcode, RCODE_REFUSED);
	ask_chaos(*state, "id.server", DNS_TYPE_A, &reply);
	assert_int_equal(reply.rcode, RCODE_REFUSED);
	ask_chaos(*state, "www.example.test", TXT, &reply);
	assert_int_equal(reply.rcode, RCODE_REFUSED);
}

static void a_server_names_itself_to_who_asks(void **state)
{
	struct reply reply; /* RFC 5001 2 */
	struct ask ask = { .name = "www.example.test", .type = 1, .edns = true };

	stage_ask(*state, &ask, &reply);
	assert_int_equal(reply.options_len, 0);
	ask.options = "00030000";
	stage_ask(*state, &ask, &reply);
	assert_int_equal(reply.options_len, 9);
	assert_memory_equal(reply.options, "\0\x03\0\x05gtm-1", 9);
}

static void a_cookie_comes_back_with_ours(void **state)
{
	struct stage *stage = *state; /* RFC 7873 5.2 */
	struct reply reply;
	struct ask ask = { .name = "www.example.test",
			   .type = 1,
			   .edns = true,
			   .options = "000a00080102030405060708" };

	stage_ask(stage, &ask, &reply);
	assert_int_equal(reply.options_len, 4 + COOKIE_BYTES);
	assert_memory_equal(reply.options, "\0\x0a\0\x18\1\2\3\4\5\6\7\10\1", 13);
	assert_true(cookie_is_valid(&stage->self.cookies, span_of(reply.options + 4, COOKIE_BYTES),
				    &stage->resolver, loop_wall_s(stage->loop)));
}

static void a_cookie_of_a_wrong_length_is_formerr(void **state)
{
	/* RFC 7873 5.2.2: 7, 9 and 41 bytes */
	static const char *const wrong[] = {
		"000a000701020304050607",
		"000a0009010203040506070809",
		"000a0029010203040506070801020304050607080102030405060708010203040506070801020304"
		"0506070809",
	};
	struct reply reply;

	for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
		stage_ask(*state,
			  &(struct ask){ .name = "www.example.test",
					 .type = 1,
					 .edns = true,
					 .options = wrong[i] },
			  &reply);
		assert_int_equal(reply.rcode, RCODE_FORMERR);
		assert_int_equal(reply.options_len, 0);
	}
}

static void a_cookie_can_be_had_without_a_question(void **state)
{
	struct stage *stage = *state; /* RFC 7873 5.4 */
	static const uint8_t packet[] = { 0, 7, 0, 0, 0,  0, 0,  0, 0, 0, 0, 1, 0, 0, 41, 4, 208, 0,
					  0, 0, 0, 0, 12, 0, 10, 0, 8, 1, 2, 3, 4, 5, 6,  7, 8 };
	uint8_t out[DNS_MAX_UDP];
	struct reply reply;

	size_t n = answer_make(&stage->serving, span_of(packet, sizeof(packet)), &stage->resolver,
			       ANSWER_UDP, out, sizeof(out));
	assert_true(reply_parse(span_of(out, n), &reply));
	assert_int_equal(reply.rcode, RCODE_NOERROR);
	assert_string_equal(reply.question, "");
	assert_int_equal(reply.options_len, 4 + COOKIE_BYTES);
}

static void who_is_refused_reads_why(void **state)
{
	struct reply reply; /* RFC 8914 4.21 */

	stage_ask(*state, &(struct ask){ .name = "www.example.net", .type = 1, .edns = true },
		  &reply);
	assert_int_equal(reply.rcode, RCODE_REFUSED);
	assert_int_equal(reply.options_len, 6);
	assert_memory_equal(reply.options, "\0\x0f\0\x02\0\x14", 6);
}

static void over_tls_nobody_can_tell_answers_by_their_length(void **state)
{
	static uint8_t out[ANSWER_MAX];
	static const char *const names[] = { "www.example.test", "no.example.test",
					     "big.example.test", "www.example.net" };
	struct stage *stage = *state; /* RFC 8467 4.1, RFC 7828 3.1 */
	uint8_t packet[512];

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		struct reply reply;
		size_t len = stage_query(&(struct ask){ .name = names[i],
							.type = TXT,
							.edns = true,
							.options = "000c0000000b0000" },
					 packet, sizeof(packet));
		size_t n = answer_make(&stage->serving, span_of(packet, len), &stage->resolver,
				       ANSWER_TLS, out, sizeof(out));
		assert_true(reply_parse(span_of(out, n), &reply));
		assert_int_equal(n % 468, 0);
		n = answer_make(&stage->serving, span_of(packet, len), &stage->resolver, ANSWER_TCP,
				out, sizeof(out));
		assert_true(reply_parse(span_of(out, n), &reply));
		assert_int_not_equal(n % 468, 0);
		assert_memory_equal(reply.options + reply.options_len - 6, "\0\x0b\0\2\0\x64", 6);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_answers_is_told_where_the_configuration_says_so),
		cmocka_unit_test(a_server_names_itself_to_who_asks),
		cmocka_unit_test(a_cookie_comes_back_with_ours),
		cmocka_unit_test(a_cookie_of_a_wrong_length_is_formerr),
		cmocka_unit_test(a_cookie_can_be_had_without_a_question),
		cmocka_unit_test(who_is_refused_reads_why),
		cmocka_unit_test(over_tls_nobody_can_tell_answers_by_their_length),
	};
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
