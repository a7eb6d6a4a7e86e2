/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/trace/ring.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/trace/span_ring.h"

#include <pthread.h>
#include <sched.h>

enum { N_WRITERS = 3, N_EACH = 20000 };

static void full_ring_refuses_and_unfinished_record_is_not_read(void **state)
{
	static struct trace_ring ring;
	struct trace_record *first = trace_ring_claim(&ring);
	const struct trace_record *seen[2];

	(void)state;
	for (size_t i = 1; i < TRACE_RING_RECORDS; i++)
		trace_ring_commit(trace_ring_claim(&ring));
	assert_int_equal(trace_ring_peek(&ring, 2, seen), 0);
	trace_ring_commit(first);
	assert_int_equal(trace_ring_peek(&ring, 2, seen), 2);
	assert_null(trace_ring_claim(&ring));
	trace_ring_release(&ring, 1);
	assert_ptr_equal(trace_ring_claim(&ring), first);
}

static void *write_many(void *ring)
{
	for (uint32_t i = 0; i < N_EACH; i++) {
		struct trace_record *record;
		while (!(record = trace_ring_claim(ring)))
			sched_yield();
		record->n_tries = i;
		trace_ring_commit(record);
	}
	return NULL;
}

static void each_record_of_each_writer_is_read_once(void **state)
{
	static struct trace_ring ring;
	static unsigned n_seen[N_EACH];
	pthread_t writers[N_WRITERS];
	const struct trace_record *seen;

	(void)state;
	for (size_t i = 0; i < N_WRITERS; i++)
		assert_int_equal(pthread_create(&writers[i], NULL, write_many, &ring), 0);
	for (int i = 0; i < N_WRITERS * N_EACH; i++) {
		while (!trace_ring_peek(&ring, 1, &seen))
			sched_yield();
		assert_true(++n_seen[seen->n_tries] <= N_WRITERS);
		trace_ring_release(&ring, 1);
	}
	for (size_t i = 0; i < N_WRITERS; i++)
		pthread_join(writers[i], NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(full_ring_refuses_and_unfinished_record_is_not_read),
		cmocka_unit_test(each_record_of_each_writer_is_read_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
