/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/events/purge_message.h"
#include "core/base/obj.h"

static void each_field_is_signed_in_a_place_of_its_own(void **state)
{
	const struct signed_event first = {
		.issuer = { { 1 } }, .number = 7, .previous = 6, .kind = 1, .bytes = SPAN_LIT("ab")
	};
	struct signed_event others[] = { first, first, first, first, first, first };
	uint8_t at[EVENT_SIGNED_MAX], other_at[EVENT_SIGNED_MAX];
	size_t len = event_signed_bytes(&first, at);

	(void)state;
	assert_int_equal(len, 16 + 8 + 8 + 8 + 4 + 2);
	assert_memory_equal(at, "meridian event 1", 16);
	others[0].issuer.bytes[7] = 1;
	others[1].number = 8;
	others[2].previous = 5;
	others[3].kind = 2;
	others[4].bytes = SPAN_LIT("ac");
	others[5].bytes = SPAN_LIT("abc");
	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		size_t other_len = event_signed_bytes(&others[i], other_at);

		assert_false(span_eq(span_of(at, len), span_of(other_at, other_len)));
	}
}

static void what_breaks_a_limit_is_no_message(void **state)
{
	static const uint8_t bytes[EVENT_MAX_BYTES + 1];
	struct signed_event event = { .number = 2, .previous = 1, .bytes = { bytes, 1 } };
	struct events_row row = { .number = INT64_MAX };
	struct events_message message = {
		.kind = EVENTS_PUSH, .events = &event, .n_events = 1, .rows = &row, .n_rows = 1
	};

	(void)state;
	assert_true(events_message_ok(&message));
	message.kind = EVENTS_FETCH; /* events come by PUSH alone */
	assert_false(events_message_ok(&message));
	message.kind = EVENTS_PUSH;
	event.previous = 2;
	assert_false(events_message_ok(&message));
	event.previous = 0;
	event.number = 0;
	assert_false(events_message_ok(&message));
	event.number = (uint64_t)INT64_MAX + 1;
	assert_false(events_message_ok(&message));
	event.number = 1;
	event.bytes.len = sizeof(bytes);
	assert_false(events_message_ok(&message));
	event.bytes.len--;
	assert_true(events_message_ok(&message));
	row.number = UINT64_MAX;
	assert_false(events_message_ok(&message));
	message.n_rows = EVENTS_MAX_ROWS + 1;
	assert_false(events_message_ok(&message));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_field_is_signed_in_a_place_of_its_own),
		cmocka_unit_test(what_breaks_a_limit_is_no_message),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
