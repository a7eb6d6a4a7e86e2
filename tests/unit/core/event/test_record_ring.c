/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/event/record_ring.
 */
#include "core/event/record_ring.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { RING_BYTES = 4 * RECORD_RING_SEGMENT_BYTES, N_RECORDS = 300000 };

struct record {
	uint16_t len;
	uint64_t number;
	uint8_t bytes[];
};

struct seen {
	uint64_t n, next;
	bool floods; /* while it holds a segment */
};

static struct record_ring ring;

static void write_records(size_t n)
{
	while (n-- > 0) {
		struct record *record = record_ring_reserve(&ring);

		record->number = ring.end;
		memset(record->bytes, (uint8_t)record->number, record->number % 200);
		record_ring_commit(&ring, record->bytes + record->number % 200);
	}
}

static bool check_record(const void *bytes, void *arg)
{
	const struct record *record = bytes;
	struct seen *seen = arg;

	if (seen->floods && seen->n == 0)
		write_records(5000);
	assert_true(record->number >= seen->next);
	for (size_t i = 0; i < record->number % 200; i++)
		assert_int_equal(record->bytes[i], (uint8_t)record->number);
	seen->next = record->number + 1;
	seen->n++;
	return true;
}

static void reader_gets_exactly_the_range_that_is_held(void **state)
{
	(void)state;
	assert_int_equal(record_ring_init(&ring, RING_BYTES), 0);
	for (size_t round = 0; round < 40; round++) {
		struct seen seen = { .floods = round == 20 };

		write_records(1 + round * 37);
		if (round == 30)
			record_ring_clear(&ring);
		struct record_range range = record_ring_range(&ring);
		record_ring_read(&ring, range, check_record, &seen);
		if (!seen.floods)
			assert_int_equal(seen.n, range.end - range.first);
		assert_true(round == 30 ? seen.n == 0 : seen.n > 0);
	}
	assert_in_range(ring.end - record_ring_range(&ring).first, 600, 1100);
	record_ring_fini(&ring);
}

static void *run_writer(void *arg)
{
	write_records(N_RECORDS);
	return arg;
}

static void concurrent_reader_sees_whole_records_in_order(void **state)
{
	struct seen seen = { 0 };
	pthread_t writer;

	(void)state;
	assert_int_equal(record_ring_init(&ring, RING_BYTES), 0);
	assert_int_equal(pthread_create(&writer, NULL, run_writer, NULL), 0);
	while (seen.next < N_RECORDS)
		record_ring_read(&ring, (struct record_range){ seen.next, ring.end }, check_record,
				 &seen);
	pthread_join(writer, NULL);
	record_ring_fini(&ring);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reader_gets_exactly_the_range_that_is_held),
		cmocka_unit_test(concurrent_reader_sees_whole_records_in_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
