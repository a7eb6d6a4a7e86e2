/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of cluster/notes/rescue: what is said is read, and a large world fits.
 */
#include "cluster/records/rescue_record.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { N_REGIONS = 20, N_SERVICES = 130 };

static int world_pack(size_t n_services, struct buf *out)
{
	static char regions[N_REGIONS][32], services[N_SERVICES][64];
	static struct rescue_row rows[N_REGIONS * N_SERVICES];

	for (size_t i = 0; i < N_REGIONS * n_services; i++) {
		size_t at = i % N_REGIONS, service = i / N_REGIONS;

		snprintf(regions[at], sizeof(regions[0]), "ap-southeast-%zu", at);
		snprintf(services[service], sizeof(services[0]), "%050zu", service);
		rows[i] = (struct rescue_row){
			services[service],
			regions[at],
			service == 7,
			{ { regions[(at + 1) % N_REGIONS], 4095 },
			  { regions[(at + 2) % N_REGIONS], 1000001 },
			  { regions[(at + 3) % N_REGIONS], RESCUE_ANY_RPS } },
			3,
			.forward = (uint8_t)(service % (RESCUE_FORWARD_ALL + 1))
		};
	}
	buf_init(out, GOSSIP_RECORD_MAX_BYTES);
	return rescue_pack(rows, N_REGIONS * n_services, out);
}

static void a_region_reads_its_rows_of_a_hundred_services(void **state)
{
	struct rescue_row *rows;
	struct arena arena;
	struct buf note;
	size_t n;

	(void)state;
	arena_init(&arena, 1 << 20);
	assert_int_equal(world_pack(100, &note), 0);
	assert_true(rescue_unpack(buf_span(&note), "ap-southeast-19", &arena, &rows, &n));
	assert_int_equal(n, 100);
	assert_true(rows[7].is_drained && !rows[8].is_drained);
	assert_int_equal(rows[31].forward, RESCUE_FORWARD_ALL);
	assert_true(!rows[31].is_drained && rows[31].n_targets == 3);
	assert_string_equal(rows[7].targets[0].region, "ap-southeast-0");
	assert_int_equal(rows[7].targets[0].spare_rps, 4095);
	assert_in_range(rows[7].targets[1].spare_rps, 999500, 1000001);
	assert_int_equal(rows[7].targets[2].spare_rps, RESCUE_ANY_RPS);
	assert_false(rescue_unpack(span_of(note.at, note.len - 1), "any", &arena, &rows, &n));
	buf_fini(&note);
	arena_fini(&arena);
}

static void what_does_not_fit_is_not_said_in_part(void **state)
{
	struct buf note;

	(void)state;
	assert_int_equal(world_pack(N_SERVICES, &note), -EMSGSIZE);
	assert_int_equal(note.len, 0);
	buf_fini(&note);
}

static void no_drained_row_of_an_older_gtm_is_passive(void **state)
{
	(void)state;
	uint8_t record[] = { 0, 1, 'r', 0, 0, 1, 's', 0, 0, 1, 0, 0, 0, 0 };
	CLEANUP(arena_fini) struct arena arena;
	struct rescue_row *rows;
	size_t n;

	arena_init(&arena, 1 << 20);
	for (unsigned forward = 0; forward <= RESCUE_FORWARD_ALL; forward++) {
		record[sizeof(record) - 1] = (uint8_t)(0x80 | forward << 2);
		assert_true(rescue_unpack(span_of(record, sizeof(record)), "r", &arena, &rows, &n));
		assert_true(rows->is_drained);
		assert_int_equal(rescue_row_is_passive(rows), forward == 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_drained_row_of_an_older_gtm_is_passive),
		cmocka_unit_test(a_region_reads_its_rows_of_a_hundred_services),
		cmocka_unit_test(what_does_not_fit_is_not_said_in_part),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
