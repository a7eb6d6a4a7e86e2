/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/records/region_rtt_record.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static const char two_regions[] = "\2\2eu\0\120\2ap\1\4";

static void a_record_has_the_lowest_rtt_of_each_region(void **state)
{
	(void)state;
	struct region_rtts rtts = { 0 };
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, 100);
	region_rtts_add(&rtts, span_str("eu"), 90);
	region_rtts_add(&rtts, span_str("ap"), 260);
	region_rtts_add(&rtts, span_str("eu"), 80);
	region_rtts_add(&rtts, span_str("ap"), 300);
	region_rtts_pack(&rtts, &record);
	assert_true(span_eq(buf_span(&record), span_of(two_regions, sizeof(two_regions) - 1)));
}

static void an_invalid_record_is_empty_and_appended_bytes_are_skipped(void **state)
{
	(void)state;
	struct region_rtts rtts;

	for (size_t len = 0; len <= sizeof(two_regions); len++) {
		region_rtts_unpack(span_of(two_regions, len), &rtts);
		assert_int_equal(rtts.n, len + 1 < sizeof(two_regions) ? 0 : 2);
	}
	assert_int_equal(rtts.rows[1].ms, 260);
	region_rtts_unpack(span_of("\1\1\n\0\1", 5), &rtts);
	assert_int_equal(rtts.n, 0);
}

static void a_full_list_ignores_further_regions(void **state)
{
	(void)state;
	const char name[REGION_RTTS_MAX + 1] = "";
	struct region_rtts rtts = { 0 };

	for (size_t len = 1; len <= sizeof(name); len++)
		region_rtts_add(&rtts, span_of(name, len), 10);
	assert_int_equal(rtts.n, REGION_RTTS_MAX);
}

static bool is_change(const char *region, uint16_t ms)
{
	const struct region_rtts published = {
		2, { { span_str("eu"), 10 }, { span_str("ap"), 200 } }
	};
	const struct region_rtts current = { 1, { { span_str(region), ms } } };

	return region_rtts_have_changed(&published, &current);
}

static void jitter_and_lost_regions_need_no_new_record(void **state)
{
	(void)state;
	assert_false(is_change("eu", 15));
	assert_true(is_change("eu", 16));
	assert_false(is_change("ap", 220));
	assert_true(is_change("ap", 175));
	assert_true(is_change("us", 10));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_record_has_the_lowest_rtt_of_each_region),
		cmocka_unit_test(an_invalid_record_is_empty_and_appended_bytes_are_skipped),
		cmocka_unit_test(a_full_list_ignores_further_regions),
		cmocka_unit_test(jitter_and_lost_regions_need_no_new_record),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
