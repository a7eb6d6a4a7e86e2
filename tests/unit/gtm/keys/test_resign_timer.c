/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/keys/resign_timer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { N_NAMES = 200, DAY_S = 86400 };

/* The ends of a zone's signatures over a year of ticks, as zone_signer_params() chooses them. */
static void live(uint32_t validity_s, unsigned *ret_n_runs, int64_t *ret_least_s)
{
	static const struct dnskey key;
	const struct span zone = SPAN_LIT("\4test\0");
	struct zone_signer signer = { .validity_s = validity_s };
	int64_t ends_s[N_NAMES], first_s = 0;

	*ret_least_s = INT64_MAX;
	for (int64_t now_s = 0; now_s < 365 * DAY_S; now_s += resign_period_s(validity_s)) {
		int64_t until_s = now_s == 0 ? INT64_MAX : resign_until_s(now_s, validity_s);
		*ret_least_s = MIN(*ret_least_s, now_s ? first_s - now_s : INT64_MAX);
		if (now_s && !resign_is_due(first_s, now_s, validity_s))
			continue;
		signer.now_s = now_s;
		first_s = INT64_MAX;
		for (uint32_t i = 0; i < N_NAMES; i++) {
			if (now_s == 0 || ends_s[i] < until_s)
				ends_s[i] = zone_signer_params(&signer, &key, zone,
							       span_of(&i, sizeof(i)))
						    .ends_s;
			first_s = MIN(first_s, ends_s[i]);
		}
		(*ret_n_runs)++;
	}
}

static void no_signature_is_ever_near_its_end(void **state)
{
	(void)state;
	static const uint32_t validities_s[] = { 14 * DAY_S, DAY_S, 90 * DAY_S };

	for (size_t i = 0; i < ARRAY_LEN(validities_s); i++) {
		unsigned n_runs = 0;
		int64_t least_s;
		live(validities_s[i], &n_runs, &least_s);
		print_message("%u s: %u runs, %lld s left\n", validities_s[i], n_runs,
			      (long long)least_s);
		assert_true(least_s > validities_s[i] / 8 * 3);
		assert_in_range(n_runs, 365 * DAY_S / validities_s[i],
				365 * DAY_S / validities_s[i] * 12);
	}
}

static void a_failure_can_be_repeated_often(void **state)
{
	(void)state;
	assert_int_equal(resign_period_s(14 * DAY_S), 3600);
	assert_int_equal(resign_period_s(1600), 100);
	assert_int_equal(resign_period_s(10), 1);
}

static void a_clock_that_is_set_back_delays_nothing(void **state)
{
	(void)state;
	assert_false(resign_scan_is_due(DAY_S + 100, DAY_S, 100));
	assert_true(resign_scan_is_due(DAY_S + 100, DAY_S + 100, 100));
	assert_true(resign_scan_is_due(DAY_S + 100, DAY_S - 1, 100));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_signature_is_ever_near_its_end),
		cmocka_unit_test(a_failure_can_be_repeated_often),
		cmocka_unit_test(a_clock_that_is_set_back_delays_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
