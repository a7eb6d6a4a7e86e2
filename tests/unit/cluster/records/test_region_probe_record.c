/* SPDX-License-Identifier: Apache-2.0
 *
 * asks: they come back as they were, but those that would do harm.
 */
#include "cluster/records/region_probe_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

static const struct probe_request good = {
	.service = "web",
	.host = "www.example.test",
	.path = "/a?b=c",
	.port = 443,
	.interval_ms = 1000,
	.timeout_ms = 2000,
	.n_vantage_points = 5,
};

static void keep(const struct probe_request *ask, void *asks)
{
	buf_add(asks, span_of(ask, sizeof(*ask)));
}

static size_t n_back(const struct probe_request *asks, size_t n)
{
	CLEANUP(buf_fini) struct buf note, back, again;
	CLEANUP(arena_fini) struct arena arena;

	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&again, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&back, 1 << 20);
	arena_init(&arena, 1 << 20);
	assert_int_equal(probe_requests_pack(asks, n, &note), 0);
	probe_requests_read(buf_span(&note), &arena, keep, &back);
	assert_int_equal(probe_requests_pack((void *)back.at, back.len / sizeof(*asks), &again), 0);
	assert_true(back.len == 0 || span_eq(buf_span(&note), buf_span(&again)));
	return back.len / sizeof(*asks);
}

static void many_services_with_one_ca_fit_a_record(void **state)
{
	(void)state;
	static struct probe_request asks[256];
	static const uint8_t pem[2000];
	struct probe_request ask = good;

	ask.ca_pem = span_of(pem, sizeof(pem));
	for (size_t i = 0; i < ARRAY_LEN(asks); i++)
		asks[i] = ask;
	assert_int_equal(n_back(asks, ARRAY_LEN(asks)), ARRAY_LEN(asks));
}

static void nobody_is_made_to_flood_or_to_smuggle(void **state)
{
	(void)state;
	struct probe_request bad[] = { good, good, good, good, good, good };

	bad[0].interval_ms = 1;
	bad[1].path = "/ HTTP/1.1";
	bad[2].path = "@other.test/";
	bad[3].host = "a@other.test";
	bad[4].n_vantage_points = 10000;
	bad[5].statuses = (const char *[]){ "999" };
	bad[5].n_statuses = 1;
	assert_int_equal(n_back(bad, ARRAY_LEN(bad)), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(many_services_with_one_ca_fit_a_record),
		cmocka_unit_test(nobody_is_made_to_flood_or_to_smuggle),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
