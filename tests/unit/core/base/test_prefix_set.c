/* SPDX-License-Identifier: Apache-2.0
 *
 * test_prefix_set: it says what its prefixes say one by one.
 */
#include "core/base/prefix_set.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/rng.h"

static struct prefix prefix(const char *text)
{
	struct prefix prefix;

	assert_true(prefix_parse(span_str(text), &prefix));
	return prefix;
}

static struct addr ip(const char *text)
{
	struct addr addr;

	assert_true(addr_parse_ip(span_str(text), &addr));
	return addr;
}

static bool has(const struct prefix_set *set, const char *text)
{
	const struct addr addr = ip(text);

	return prefix_set_has(set, &addr);
}

static void families_are_apart(void **state)
{
	(void)state;
	const struct prefix prefixes[] = { prefix("10.0.0.0/8"), prefix("10.1.0.0/16"),
					   prefix("192.0.2.255"), prefix("2001:db8::/32"),
					   prefix("255.255.255.255") };
	struct prefix_set *set;

	assert_int_equal(prefix_set_new(prefixes, 5, &set), 0);
	assert_true(has(set, "10.0.0.0") && has(set, "10.255.255.255") && has(set, "10.1.2.3"));
	assert_false(has(set, "9.255.255.255") || has(set, "11.0.0.0") || has(set, "0.0.0.0"));
	assert_true(has(set, "192.0.2.255") && has(set, "255.255.255.255"));
	assert_true(has(set, "::ffff:10.0.0.1")); /* a client of a socket for both */
	assert_true(has(set, "2001:db8::") && has(set, "2001:db8:ffff::1"));
	assert_false(has(set, "2001:db9::") || has(set, "a00::") || has(set, "::"));
	prefix_set_free(set);
}

static void a_set_may_be_empty_or_all(void **state)
{
	(void)state;
	const struct prefix all[] = { prefix("::/0"), prefix("0.0.0.0/0") };
	const struct addr unix_addr = { .len = sizeof(sa_family_t), .un.sun_family = AF_UNIX };
	struct prefix_set *set;

	assert_int_equal(prefix_set_new(NULL, 0, &set), 0);
	assert_false(has(set, "10.0.0.1") || has(set, "::1"));
	prefix_set_free(set);
	assert_int_equal(prefix_set_new(all, 1, &set), 0);
	assert_true(has(set, "::") && has(set, "ffff::1"));
	assert_false(has(set, "10.0.0.1"));
	prefix_set_free(set);
	assert_int_equal(prefix_set_new(all, 2, &set), 0);
	assert_true(has(set, "0.0.0.0") && has(set, "255.255.255.255") && has(set, "::1"));
	assert_false(prefix_set_has(set, &unix_addr));
	prefix_set_free(set);
}

/* Few values of a byte, so that many overlap and many are hit. */
static struct addr addr_random(struct rng *rng)
{
	uint8_t bytes[16];

	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (uint8_t)(rng_below(rng, 3) * 127);
	return addr_from_ip(span_of(bytes, rng_below(rng, 2) ? 4 : 16), 0);
}

static void a_set_says_what_its_prefixes_say(void **state)
{
	(void)state;
	struct prefix prefixes[300];
	struct rng rng;

	rng_seed(&rng, 7);
	for (size_t n = 1; n <= 300; n += 23) {
		struct prefix_set *set;
		for (size_t i = 0; i < n; i++) {
			struct addr addr = addr_random(&rng);
			prefixes[i] = prefix_of(&addr, (uint8_t)(1 + rng_below(&rng, 128)));
		}
		assert_int_equal(prefix_set_new(prefixes, n, &set), 0);
		for (int i = 0; i < 3000; i++) {
			struct addr addr = addr_random(&rng);
			bool expected = false;
			for (size_t k = 0; k < n; k++)
				expected |= prefix_has(&prefixes[k], &addr);
			assert_int_equal(prefix_set_has(set, &addr), expected);
		}
		prefix_set_free(set);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(families_are_apart),
		cmocka_unit_test(a_set_may_be_empty_or_all),
		cmocka_unit_test(a_set_says_what_its_prefixes_say),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
