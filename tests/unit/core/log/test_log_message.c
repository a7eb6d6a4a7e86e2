/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/log_message.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/log/log_message.h"

#include <errno.h>

#include "core/base/obj.h"

static char text[LOG_MESSAGE_BYTES];

#define COMPOSE(event, ...)                                                                        \
	do {                                                                                       \
		const struct log_field fields[] = { __VA_ARGS__ };                                 \
		log_message_compose(LOG_LEVEL_ERROR, event, fields, ARRAY_LEN(fields), text);      \
	} while (0)

static void message_has_the_value_the_cause_and_the_consequence(void **state)
{
	(void)state;
	COMPOSE("log.reopen_failed", kv_str("file", "/a;{b}"), kv_err(-ENOENT));
	assert_string_equal(text, "cannot reopen the log /a;{b}: No such file or directory; check "
				  "the path; the previous file stays in use");
	COMPOSE("log.open", kv_str("msg", "cannot {do} it; retrying"), kv_err(-EISDIR));
	assert_string_equal(text, "cannot {do} it: Is a directory; a file is expected; retrying");
	COMPOSE("zone.spoiled", kv_str("file", "z"), kv_err(-EINVAL),
		kv_str("reason", "no SOA\nmore"));
	assert_string_equal(text, "cannot load the stored zone z: no SOA; it is transferred again");
	COMPOSE("not.listed", kv_uint("n", 1));
	assert_string_equal(text, "");
}

static void long_value_is_cut(void **state)
{
	char path[2 * LOG_MESSAGE_BYTES] = "";

	(void)state;
	memset(path, 'a', sizeof(path) - 1);
	COMPOSE("log.open", kv_str("file", path), kv_err(-ENOENT));
	assert_int_equal(strlen(text), LOG_MESSAGE_BYTES - 1);
}

static void summary_repeats_only_the_error_that_caused_it(void **state)
{
	(void)state;
	COMPOSE("admin.tls", kv_str("reason", "bad key"));
	COMPOSE("edge.start", kv_err(-EINVAL));
	assert_string_equal(text, "the edge cannot start: cannot load admin.tls: bad key");
	COMPOSE("admin.audit", kv_str("file", "a"), kv_err(-ENOSPC));
	COMPOSE("edge.start", kv_err(-ENFILE));
	assert_string_equal(
		text, "the edge cannot start: Too many open files in system; raise fs.file-max");
}

static void reminder_is_due_once_for_each_subject(void **state)
{
	(void)state;
	for (uint64_t subject = 1; subject <= 100; subject++)
		assert_true(log_reminder_is_due(subject));
	for (uint64_t subject = 1; subject <= 100; subject++)
		assert_false(log_reminder_is_due(subject));
	log_reminders_reset();
	assert_true(log_reminder_is_due(1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(message_has_the_value_the_cause_and_the_consequence),
		cmocka_unit_test(long_value_is_cut),
		cmocka_unit_test(summary_repeats_only_the_error_that_caused_it),
		cmocka_unit_test(reminder_is_due_once_for_each_subject),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
