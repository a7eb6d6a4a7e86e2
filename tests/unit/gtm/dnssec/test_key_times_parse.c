/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/key_times_parse.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void times_are_read_as_dnssec_keygen_writes_them(void **state)
{
	(void)state;
	struct key_times times;

	assert_int_equal(
		key_times_read(SPAN_LIT("Private-key-format: v1.3\nPrivateKey: x\n"
					"Created: 20200101000000\nPublish: 20200101000000\n"
					"Activate: 20270131120001\nSyncDelete: "
					"20300101000000"),
			       &times),
		0);
	assert_int_equal(times.publish_s, 1577836800);
	assert_int_equal(times.activate_s, 1801396801);
	assert_int_equal(times.sync_delete_s, 1893456000);
	assert_int_equal(times.inactive_s, 0);
	assert_int_equal(key_times_read(SPAN_NONE, &times), 0);
	assert_int_equal(times.publish_s, 0);
}

static void what_is_no_time_is_refused(void **state)
{
	(void)state;
	static const char *const rows[] = { "Publish:",
					    "Publish: now",
					    "Publish: 2020010100000",
					    "Publish: 202001010000000",
					    "Delete: 19690101000000",
					    "Inactive: 2020-01-01T00:00" };

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct key_times times = { .delete_s = 7 };
		print_message("%s\n", rows[i]);
		assert_int_equal(key_times_read(span_str(rows[i]), &times), -EINVAL);
		assert_int_equal(times.delete_s, 7);
	}
}

static void new_times_take_the_place_of_old_ones(void **state)
{
	(void)state;
	const struct key_times times = { .publish_s = 1577836800, .ds_publish_s = 1801396801 };
	struct buf text;

	buf_init(&text, 1000);
	key_times_write(SPAN_LIT("Private-key-format: v1.2\nAlgorithm: 15\n"
				 "Publish: 20110101000000\n"
				 "Created: 20000101000000\nDelete: 20120101000000"),
			&times, &text);
	assert_string_equal(buf_text(&text), "Private-key-format: v1.3\nAlgorithm: 15\n"
					     "Created: 20000101000000\n"
					     "Publish: 20200101000000\n"
					     "DSPublish: 20270131120001\n");
	buf_fini(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_are_read_as_dnssec_keygen_writes_them),
		cmocka_unit_test(what_is_no_time_is_refused),
		cmocka_unit_test(new_times_take_the_place_of_old_ones),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
