/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of format_version: which files count as newer, and that nothing changes them.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/state/state_file.h"

#include <stdio.h>

#include "core/base/obj.h"

static char path[64];

static int path_make(void **state)
{
	(void)state;
	snprintf(path, sizeof(path), "/tmp/meridian-format-%d", (int)getpid());
	return 0;
}

static int path_remove(void **state)
{
	(void)state;
	unlink(path);
	return 0;
}

static void only_a_stated_higher_version_is_newer(void **state)
{
	static const struct {
		const struct format *format;
		const char *text;
		bool is_newer;
	} rows[] = {
		{ &format_plain, "", false },
		{ &format_plain, "version 1\nabc", false },
		{ &format_plain, "version 2\nabc", true },
		{ &format_plain, "version 10", true },
		{ &format_plain, "abc\nversion 2\n", false },
		{ &format_plain, "version 300 TXT \"a zone's record\"\n", false },
		{ &format_json, "version 2\nno JSON any more", true },
		{ &format_json, "{\"a\": 1}", false },
		{ &format_json, "{\"version\": 1}", false },
		{ &format_json, "{\"version\": -2}", false },
		{ &format_json, "{\"a\": [], \"version\": 2}", true },
		{ &format_json, "{\"version\": \"2\"}", true },
		{ &format_json, "{\"version\": 1e30}", true },
		{ &format_json, "{\"a\": {\"version\": 2}}", false },
		{ &format_json, "[{\"version\": 2}]", false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_int_equal(small_file_write_nosync(path, span_str(rows[i].text), 0600), 0);
		assert_int_equal(format_check(rows[i].format, path),
				 rows[i].is_newer ? -FORMAT_ENEWER : 0);
	}
}

static void newer_file_is_not_read_replaced_or_removed(void **state)
{
	const struct span newer = SPAN_LIT("version 2\n"), ours = SPAN_LIT("ours");
	CLEANUP(buf_fini) struct buf text;

	(void)state;
	buf_init(&text, 64);
	assert_int_equal(small_file_write_nosync(path, newer, 0600), 0);
	assert_int_equal(state_file_load(&state_plain, path, &text), -FORMAT_ENEWER);
	assert_int_equal(state_file_save(&state_plain, path, ours), -FORMAT_ENEWER);
	assert_int_equal(state_file_save(&state_plain_cache, path, ours), -FORMAT_ENEWER);
	assert_int_equal(state_file_remove(&state_plain, path), -FORMAT_ENEWER);
	assert_int_equal(small_file_read(path, &text), 0);
	assert_true(span_eq(buf_span(&text), newer));

	unlink(path);
	assert_int_equal(state_file_save(&state_plain_cache, path, ours), 0);
	assert_int_equal(state_file_remove(&state_plain, path), 0);
	assert_int_equal(state_file_load(&state_plain, path, &text), -ENOENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_stated_higher_version_is_newer),
		cmocka_unit_test(newer_file_is_not_read_replaced_or_removed),
	};

	return cmocka_run_group_tests(tests, path_make, path_remove);
}
