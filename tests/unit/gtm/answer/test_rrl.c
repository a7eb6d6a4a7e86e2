/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/answer/rrl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "tests/unit/gtm/answer/dns_stage.h"

static struct addr ip(const char *text)
{
	struct addr addr;

	assert_true(addr_parse_ip(span_str(text), &addr));
	return addr;
}

static struct rrl *limit_new(double rate_per_s, uint32_t slip)
{
	static struct prefix exempt;
	const struct rrl_conf conf = { true, rate_per_s, slip, 1000, &exempt, 1 };
	struct rrl *limit;

	assert_true(prefix_parse(SPAN_LIT("203.0.113.0/24"), &exempt));
	assert_int_equal(rrl_new(&conf, &limit), 0);
	return limit;
}

/* Of n answers at the same moment; ret_cut: those that were cut. */
static unsigned leave_of(struct rrl *limit, const char *to, struct span alike, int64_t now_ms,
			 unsigned n, unsigned *ret_cut)
{
	struct addr addr = ip(to);
	unsigned left = 0;

	*ret_cut = 0;
	for (; n > 0; n--) {
		enum rrl_action fate =
			rrl_check(limit, &addr, alike, mono_add_ms(MONO_ZERO, now_ms));
		left += fate == RRL_SEND;
		*ret_cut += fate == RRL_SLIP;
	}
	return left;
}

static void a_network_gets_a_seconds_worth_at_once_and_then_the_rate(void **state)
{
	struct rrl *limit = limit_new(10, 4);
	unsigned cut;

	(void)state;
	assert_int_equal(leave_of(limit, "192.0.2.1", SPAN_LIT("a"), 5000, 31, &cut), 11);
	assert_int_equal(cut, 5);
	assert_int_equal(leave_of(limit, "192.0.2.77", SPAN_LIT("a"), 5000, 10, &cut), 0);
	assert_int_equal(leave_of(limit, "192.0.2.1", SPAN_LIT("b"), 5000, 5, &cut), 5);
	assert_int_equal(leave_of(limit, "192.0.3.1", SPAN_LIT("a"), 5000, 5, &cut), 5);
	assert_int_equal(leave_of(limit, "192.0.2.1", SPAN_LIT("a"), 5500, 20, &cut), 5);
	assert_int_equal(leave_of(limit, "203.0.113.9", SPAN_LIT("a"), 5000, 50, &cut), 50);
	rrl_free(limit);
}

enum { N_ASKED = 100 };

struct outcome {
	unsigned answered, cut, dropped;
};

/* The same name each time, or names with a number before their first label. */
static struct outcome ask_often(const struct stage *stage, const char *base, bool numbered,
				const char *options)
{
	struct outcome outcome = { 0 };
	uint8_t packet[512], out[DNS_MAX_UDP];
	struct reply reply;
	char name[64];

	for (unsigned i = 0; i < N_ASKED; i++) {
		if (numbered)
			snprintf(name, sizeof(name), "%u%s", i, base);
		else
			snprintf(name, sizeof(name), "%s", base);
		size_t len = stage_query(&(struct ask){ .name = name,
							.type = 1,
							.edns = options != NULL,
							.options = options },
					 packet, sizeof(packet));
		len = answer_make(&stage->serving, span_of(packet, len), &stage->resolver,
				  ANSWER_UDP, out, sizeof(out));
		outcome.dropped += len == 0;
		if (len == 0)
			continue;
		assert_true(reply_parse(span_of(out, len), &reply));
		outcome.cut += reply.tc;
		outcome.answered += !reply.tc;
		assert_true(!reply.tc || reply.n_records == 0);
	}
	return outcome;
}

static void names_that_strangers_make_up_count_together(void **state)
{
	struct stage *stage = stage_new();
	static const struct {
		const char *base;
		bool numbered;
	} rows[] = { { "www.example.test", false },
		     { "no.example.test", true },
		     { "x.star.example.test", true },
		     { "example.net", true } };

	(void)state;
	stage->serving.limit = limit_new(1, 2);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct outcome outcome = ask_often(stage, rows[i].base, rows[i].numbered, NULL);
		print_message("%s\n", rows[i].base);
		assert_in_range(outcome.answered, 2, N_ASKED / 2); /* the clock runs */
		assert_in_range(outcome.cut, N_ASKED / 5, N_ASKED / 2);
		assert_in_range(outcome.dropped, N_ASKED / 5, N_ASKED / 2);
	}
	rrl_free(stage->serving.limit);
	stage_free(stage);
}

static void who_has_proved_its_address_gets_all(void **state)
{
	static const uint8_t client[COOKIE_CLIENT_BYTES] = { 1 };
	struct stage *stage = stage_new();
	uint8_t cookie[COOKIE_BYTES];
	char options[2 * COOKIE_BYTES + 16] = "000a0018";

	(void)state;
	stage->serving.limit = limit_new(1, 2);
	cookie_make(&stage->self.cookies, span_of(client, sizeof(client)), &stage->resolver,
		    loop_wall_s(stage->loop), cookie);
	hex_write(span_of(cookie, sizeof(cookie)), options + strlen(options));
	assert_int_equal(ask_often(stage, "www.example.test", false, options).answered, N_ASKED);
	options[strlen(options) - 1] ^= 1;
	assert_in_range(ask_often(stage, "www.example.test", false, options).answered, 0,
			N_ASKED / 2);
	rrl_free(stage->serving.limit);
	stage_free(stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_network_gets_a_seconds_worth_at_once_and_then_the_rate),
		cmocka_unit_test(names_that_strangers_make_up_count_together),
		cmocka_unit_test(who_has_proved_its_address_gets_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
