/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/proximity/region_latency.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { DE, UNLOCATED, KR, MX, N_REGIONS };
#define EDGE(from, record, ...)                                                                    \
	{                                                                                          \
		.region = (from),                                                                  \
		.records[RECORD_REGION_RTTS] = span_of(record, sizeof(record) - 1), __VA_ARGS__    \
	}

static struct region_latency latency_of(struct view_member *edges, size_t n)
{
	const struct latency_conf conf = { 0 };
	struct geo_baseline baseline = {
		.conf = &conf,
		.n_regions = N_REGIONS,
		.names = { "de", "xx", "kr", "mx" },
		.places = { { 50, 9, true },
			    { 0, 0, false },
			    { 38, 127, true },
			    { 21, -100, true } },
	};
	struct region_latency latency;

	assert_int_equal(baseline_init(&baseline), 0);
	region_latency_init(&latency, &baseline,
			    &(struct view){ .members = edges, .n_members = n });
	baseline_fini(&baseline);
	return latency;
}

static void the_lowest_report_of_either_region_counts(void **state)
{
	(void)state;
	struct view_member edges[] = {
		EDGE("kr", "\1\2de\0\360", .state = MEMBER_ALIVE),
		EDGE("de", "\2\2kr\1\0\2xx\0\12", .state = MEMBER_ALIVE),
	};
	const struct region_latency latency = latency_of(edges, ARRAY_LEN(edges));

	assert_int_equal(latency.ms[DE][KR], 240);
	assert_int_equal(latency.ms[UNLOCATED][DE], 10);
	assert_memory_equal(latency.neighbours[DE], ((uint8_t[]){ DE, UNLOCATED, MX, KR }),
			    N_REGIONS);
}

static void distance_replaces_missing_and_unusable_reports(void **state)
{
	(void)state;
	struct view_member edges[] = {
		EDGE("kr", "\1\2de\0\360", .state = MEMBER_DEAD),
		EDGE("de", "\3\2mx\0\1\2zz\0\50\2de\0\50", .state = MEMBER_ALIVE),
		EDGE("zz", "\1\2de\0\50", .state = MEMBER_ALIVE),
	};
	const struct region_latency latency = latency_of(edges, ARRAY_LEN(edges));

	assert_int_equal(latency.ms[DE][DE], 0);
	assert_in_range(latency.ms[DE][KR], 120, 135);
	assert_memory_equal(latency.neighbours[DE], ((uint8_t[]){ DE, KR, MX, UNLOCATED }),
			    N_REGIONS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lowest_report_of_either_region_counts),
		cmocka_unit_test(distance_replaces_missing_and_unusable_reports),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
