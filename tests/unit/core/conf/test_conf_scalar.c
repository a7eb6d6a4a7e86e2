/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/conf_scalar: what is a number, an address, a host, and what is not.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/conf/conf_priv.h"

/* Through the tables' own door: no choices, and no folder is needed for these types. */
static bool is_value(enum conf_type type, const char *text)
{
	static struct conf conf;
	const struct conf_key key = { .type = type };
	struct addr at; /* the largest of the values */

	arena_init(&conf.arena, 1 << 20);
	bool yes = conf_scalar_parse(&conf, &key, type, span_str(text), &at);
	arena_fini(&conf.arena);
	return yes;
}

static void only_plain_numbers_are_numbers(void **state)
{
	static const char *const good[] = { "0", "-1", "2.5", "1e3", "1E-3", "-0.5e+2" };
	static const char *const bad[] = { "",    "-",   ".5", "5.", "1e",  "+1",    "inf",
					   "nan", "0x1", " 1", "1 ", "1,5", "1e999", "--1" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++)
		assert_true(is_value(CONF_TYPE_REAL, good[i]));
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(is_value(CONF_TYPE_REAL, bad[i]));
}

static void bools_are_yaml_words(void **state)
{
	static const char *const good[] = {
		"yes", "no", "on", "off", "true", "false", "True", "OFF"
	};
	static const char *const bad[] = { "", "1", "0", "y", "n", "yess" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++)
		assert_true(is_value(CONF_TYPE_BOOL, good[i]));
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(is_value(CONF_TYPE_BOOL, bad[i]));
}

static void endpoints_are_hosts_or_addresses_with_a_port(void **state)
{
	static const char *const good[] = { "a:1",         "app-1.internal:8080", "192.0.2.1:80",
					    "[::1]:65535", "a_b.example:443",     "a.example.:80" };
	static const char *const bad[] = { "",
					   "a",
					   "a:",
					   ":80",
					   "a:0",
					   "a:65536",
					   "a:-1",
					   "a..b:80",
					   "-a:80",
					   "a-:80",
					   "a b:80",
					   "1.2.3:80",
					   "1.2.3.4.5:80",
					   "[::1]",
					   "a:80:80",
					   "192.0.2.1:0",
					   "unix:/run/x",
					   "a..:80",
					   ".:80",
					   "1.2.3.4.:80",
					   "::1:80",
					   "a:000080" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++)
		assert_true(is_value(CONF_TYPE_ENDPOINT, good[i]));
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(is_value(CONF_TYPE_ENDPOINT, bad[i]));
}

static void addresses_have_short_forms(void **state)
{
	static const struct {
		enum conf_type type;
		const char *text, *meaning; /* NULL: refused */
	} cases[] = {
		{ CONF_TYPE_LISTEN, ":8080", ":8080" },
		{ CONF_TYPE_LISTEN, "*:8080", ":8080" },
		{ CONF_TYPE_LISTEN, "8080", ":8080" },
		{ CONF_TYPE_LISTEN, "[::]:8080", "[::]:8080" },
		{ CONF_TYPE_LISTEN, "localhost:8080", "127.0.0.1:8080" },
		{ CONF_TYPE_LISTEN, "0", NULL },
		{ CONF_TYPE_LISTEN, "::80", NULL },
		{ CONF_TYPE_LISTEN, "*80", NULL },
		{ CONF_TYPE_LISTEN, ":65536", NULL },
		{ CONF_TYPE_ADDRESS, ":8080", NULL },
		{ CONF_TYPE_ADDRESS, "192.0.2.1", NULL },
		{ CONF_TYPE_NAME_SERVER, "192.0.2.1", "192.0.2.1:53" },
		{ CONF_TYPE_NAME_SERVER, "2001:db8::53", "[2001:db8::53]:53" },
		{ CONF_TYPE_NAME_SERVER, "192.0.2.1:5353", "192.0.2.1:5353" },
		{ CONF_TYPE_NAME_SERVER, ":53", NULL },
	};
	const struct conf_key key = { .name = "address" };
	char text[ADDR_TEXT_MAX];
	struct addr addr;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		assert_int_equal(conf_scalar_parse(NULL, &key, cases[i].type,
						   span_str(cases[i].text), &addr),
				 cases[i].meaning != NULL);
		if (cases[i].meaning)
			assert_string_equal(addr_text(&addr, text), cases[i].meaning);
	}
}

static void some_keys_imply_a_unit_or_a_port(void **state)
{
	const struct conf_key ttl = { .name = "max_ttl" }, timeout = { .name = "timeout" };
	const struct conf_key listen = { .default_port = 853 };
	struct addr addr;
	int64_t ms;

	(void)state;
	assert_true(conf_scalar_parse(NULL, &ttl, CONF_TYPE_DURATION, SPAN_LIT("60"), &ms));
	assert_int_equal(ms, 60000);
	assert_false(conf_scalar_parse(NULL, &timeout, CONF_TYPE_DURATION, SPAN_LIT("60"), &ms));
	assert_true(conf_scalar_parse(NULL, &listen, CONF_TYPE_LISTEN, SPAN_LIT("::1"), &addr));
	assert_int_equal(addr_port(&addr), 853);
	assert_false(is_value(CONF_TYPE_LISTEN, "::1"));
}

static void counts_fit_32_bits(void **state)
{
	(void)state;
	assert_true(is_value(CONF_TYPE_COUNT, "4294967295"));
	assert_false(is_value(CONF_TYPE_COUNT, "4294967296"));
	assert_false(is_value(CONF_TYPE_COUNT, "1.0"));
	assert_false(is_value(CONF_TYPE_COUNT, ""));
}

static void ranges_are_said_in_the_units_of_people(void **state)
{
	static const struct {
		enum conf_type type;
		double min, max;
		const char *text;
	} cases[] = {
		{ CONF_TYPE_DURATION, 250, 90000, "250ms to 90s" },
		{ CONF_TYPE_DURATION, 0, 86400000, "0 to 24h" },
		{ CONF_TYPE_SIZE, 1, 1 << 20, "1B to 1MiB" },
		{ CONF_TYPE_SIZE, 4096, 1e18, "at least 4KiB" },
		{ CONF_TYPE_COUNT, 1, UINT32_MAX, "at least 1" },
		{ CONF_TYPE_COUNT, 1, 100000, "1 to 100000" },
		{ CONF_TYPE_REAL, -0.5, 1, "-0.5 to 1" },
	};
	struct buf out;

	(void)state;
	buf_init(&out, 100);
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		const struct conf_key key = { .has_range = true,
					      .min = cases[i].min,
					      .max = cases[i].max };
		buf_reset(&out);
		conf_range_print(&key, cases[i].type, &out);
		assert_string_equal(buf_text(&out), cases[i].text);
	}
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_plain_numbers_are_numbers),
		cmocka_unit_test(bools_are_yaml_words),
		cmocka_unit_test(endpoints_are_hosts_or_addresses_with_a_port),
		cmocka_unit_test(addresses_have_short_forms),
		cmocka_unit_test(some_keys_imply_a_unit_or_a_port),
		cmocka_unit_test(counts_fit_32_bits),
		cmocka_unit_test(ranges_are_said_in_the_units_of_people),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
