/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/conf_units: the spellings of durations, sizes and rates.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/conf/conf_priv.h"

static void durations_are_read_in_ms(void **state)
{
	static const struct {
		const char *text;
		int64_t ms;
	} good[] = {
		{ "250ms", 250 },
		{ "30s", 30000 },
		{ "5m", 300000 },
		{ "2h", 7200000 },
		{ "1d", 86400000 },
		{ "0", 0 },
		{ "0s", 0 },
		{ "1.5s", 1500 },
		{ "0.001s", 1 },
		{ "1m30s", 90000 },
		{ "1h 30m", 5400000 },
		{ "1w", 604800000 },
		{ "30 s", 30000 },
		{ "30S", 30000 },
		{ "1y", 365 * 86400000LL },
		{ "5min", 300000 },
		{ "2 hours", 7200000 },
		{ "0.25h", 900000 },
		{ "1s500ms", 1500 },
		{ "9223372036854775807ms", INT64_MAX },
	};
	static const char *const bad[] = {
		"",
		"1",
		"s",
		"-1s",
		" 1s",
		"1M",
		"0x1s",
		"1.s",
		".5s",
		"1,5s",
		"0.5ms",
		"1m30",
		"30s1m",
		"1s1s",
		"1mo",
		"9223372036854775808ms",
		"106751991168d",
		"1s9223372036854775807ms",
		"1.00000000000000000001s",
	};
	int64_t ms;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++) {
		assert_true(conf_parse_duration_ms(span_str(good[i].text), &ms));
		assert_int_equal(ms, good[i].ms);
	}
	ms = -7;
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(conf_parse_duration_ms(span_str(bad[i]), &ms));
	assert_int_equal(ms, -7);
}

static void sizes_are_read_in_bytes(void **state)
{
	static const struct {
		const char *text;
		uint64_t bytes;
	} good[] = {
		{ "512", 512 },
		{ "512B", 512 },
		{ "16KiB", 16384 },
		{ "512MiB", 512 << 20 },
		{ "4GiB", 4ULL << 30 },
		{ "1TiB", 1ULL << 40 },
		{ "0", 0 },
		{ "512MB", 512000000 },
		{ "1mb", 1000000 },
		{ "2KB", 2000 },
		{ "8k", 8192 },
		{ "10m", 10 << 20 },
		{ "1G", 1 << 30 },
		{ "256Mi", 256 << 20 },
		{ "1 MiB", 1 << 20 },
		{ "1.5GiB", 3 << 29 },
		{ "0.1KiB", 102 },
		{ "1.999999999TiB", 2199023254452 },
		{ "18446744073709551615", UINT64_MAX },
	};
	static const char *const bad[] = {
		"",
		"KiB",
		"1Mb",
		"1Gb",
		"1Mbit",
		"-1",
		"1.5",
		"0.0001k",
		"1,000",
		"1MiB1KiB",
		"18446744073709551616",
		"16777216TiB",
	};
	uint64_t bytes;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++) {
		assert_true(conf_parse_size(span_str(good[i].text), &bytes));
		assert_int_equal(bytes, good[i].bytes);
	}
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(conf_parse_size(span_str(bad[i]), &bytes));
}

static void rates_are_read_per_second(void **state)
{
	static const struct {
		const char *text;
		double per_s;
	} good[] = {
		{ "100/s", 100 },      { "30/m", 0.5 },   { "36/h", 0.01 },
		{ "0.5/s", 0.5 },      { "0/s", 0 },      { "10r/s", 10 },
		{ "120 / minute", 2 }, { "100/10s", 10 }, { "86400/d", 1 },
	};
	static const char *const bad[] = { "",     "100",  "/s",  "100/",  "100/0", "100/0s",
					   "-1/s", "1/ss", "x/s", "1/s/s", "1/M" };
	double per_s;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++) {
		assert_true(conf_parse_rate(span_str(good[i].text), &per_s));
		assert_true(per_s == good[i].per_s);
	}
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(conf_parse_rate(span_str(bad[i]), &per_s));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(durations_are_read_in_ms),
		cmocka_unit_test(sizes_are_read_in_bytes),
		cmocka_unit_test(rates_are_read_per_second),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
