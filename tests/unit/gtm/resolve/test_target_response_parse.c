/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/resolve/target_response_parse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* A response for "lb." A, and records whose owner is a compression pointer or a name. */
#define HEAD(flags, n_answers, n_authority)                                                        \
	"\0\0" flags "\0\1\0" n_answers "\0" n_authority "\0\0\2lb\0\0\1\0\1"
#define A(owner, ttl, ip)       owner "\0\1\0\1\0\0\0" ttl "\0\4" ip
#define CNAME(owner, ttl, name) owner "\0\5\0\1\0\0\0" ttl "\0\3" name
#define SOA                     "\0\0\6\0\1\0\0\0\77\0\26\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\11"
#define LB                      "\300\14"

static bool parse_response(struct span message, struct target_answer *answer)
{
	struct dns_reply reply;

	*answer = (struct target_answer){ 0 };
	if (dns_reply_parse(message, &reply) < 0)
		return false;
	target_response_parse(&reply, TARGET_IPV4, answer);
	return true;
}

static void follows_a_chain_in_any_order(void **state)
{
	(void)state;
	struct span message = SPAN_LIT(HEAD("\201\200", "\4", "\0") A("\1X\0", "\77", "\1\1\1\2") A(
		"\1y\0", "\1", "\6\6\6\6") CNAME(LB, "\24", "\1x\0") A("\1x\0", "\77", "\1\1\1\1"));
	struct target_answer answer;

	assert_true(parse_response(message, &answer));
	assert_int_equal(answer.n_addrs, 2);
	assert_int_equal(answer.ttl_s, 20);
	assert_memory_equal(addr_ip(answer.addrs).at, "\1\1\1\1", 4);
	while (message.len--)
		assert_false(parse_response(message, &answer));
}

static void tells_negative_answers_from_failures(void **state)
{
	(void)state;
	struct target_answer answer;

	assert_true(parse_response(SPAN_LIT(HEAD("\204\0", "\0", "\1") SOA), &answer));
	assert_true(answer.state == TARGET_OK && answer.n_addrs == 0 && answer.ttl_s == 9);
	assert_true(parse_response(SPAN_LIT(HEAD("\201\203", "\0", "\0")), &answer));
	assert_int_equal(answer.state, TARGET_NXDOMAIN);
	assert_false(
		parse_response(SPAN_LIT(HEAD("\201\0", "\0", "\0")), &answer)); /* a referral */
	assert_false(parse_response(SPAN_LIT(HEAD("\201\202", "\0", "\0")), &answer));
	assert_false(parse_response(SPAN_LIT(HEAD("\201\200", "\2", "\0") CNAME(LB, "\1", "\1x\0")
						     CNAME("\1x\0", "\1", "\1x\0")),
				    &answer));
}

static void keeps_the_lowest_addresses(void **state)
{
	(void)state;
	struct target_answer answer = { .n_addrs = 0 };

	for (unsigned i = 0; i < 80; i++)
		target_answer_add(&answer, TARGET_IPV4,
				  span_of((uint8_t[]){ 10, 0, 0, (uint8_t)(i * 7 % 40) }, 4));
	assert_int_equal(answer.n_addrs, TARGET_MAX_ADDRS);
	for (unsigned i = 0; i < TARGET_MAX_ADDRS; i++)
		assert_int_equal(addr_ip(&answer.addrs[i]).at[3], i);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(follows_a_chain_in_any_order),
		cmocka_unit_test(tells_negative_answers_from_failures),
		cmocka_unit_test(keeps_the_lowest_addresses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
