/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/events/event_log.h"
#include "core/base/obj.h"

static struct stored_event *put(struct event_log *log, uint64_t number, const char *text)
{
	const struct signed_event event = { .number = number, .bytes = span_str(text) };
	struct stored_event *kept;

	assert_int_equal(event_log_put(log, &event, MONO_ZERO, &kept), 0);
	return kept;
}

static uint64_t behind(const struct event_log *log, uint64_t number)
{
	const struct stored_event *kept = event_log_after(log, number);

	return kept ? kept->event.number : 0;
}

static void events_stand_in_order_however_they_come(void **state)
{
	static const uint64_t numbers[] = { 5, 3, 9, 1, 7 };
	struct event_log log = { 0 };

	(void)state;
	assert_null(event_log_newest(&log));
	assert_null(event_log_oldest(&log));
	for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
		put(&log, numbers[i], "text");
	for (uint64_t n = 0; n < 9; n++)
		assert_int_equal(behind(&log, n), n + 1 + n % 2);
	assert_int_equal(behind(&log, 9), 0);
	assert_int_equal(event_log_newest(&log)->event.number, 9);
	assert_int_equal(event_log_oldest(&log)->event.number, 1);
	event_log_fini(&log);
}

static void one_that_is_there_stays_as_it_is(void **state)
{
	struct event_log log = { 0 };
	struct stored_event *first = put(&log, 4, "first");
	size_t n_bytes = log.n_bytes;

	(void)state;
	assert_ptr_equal(put(&log, 4, "second"), first);
	assert_true(span_eq(first->event.bytes, SPAN_LIT("first")));
	assert_int_equal(log.n_bytes, n_bytes);
	event_log_fini(&log);
}

static void what_goes_in_front_makes_room_behind(void **state)
{
	struct event_log log = { 0 };

	(void)state;
	for (uint64_t n = 1; n <= 10000; n++) {
		put(&log, n, "text");
		if (n > 10)
			event_log_drop_oldest(&log);
		assert_int_equal(event_log_oldest(&log)->event.number, n > 10 ? n - 9 : 1);
	}
	assert_int_equal(event_log_count(&log), 10);
	assert_true(log.cap <= 64);
	while (event_log_count(&log))
		event_log_drop_oldest(&log);
	assert_int_equal(log.n_bytes, 0);
	event_log_fini(&log);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(events_stand_in_order_however_they_come),
		cmocka_unit_test(one_that_is_there_stays_as_it_is),
		cmocka_unit_test(what_goes_in_front_makes_room_behind),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
