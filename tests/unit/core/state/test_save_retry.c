/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of save_retry. Full and read-only file systems: tests/e2e/test_full_disk.py.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/state/state_file.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/obj.h"

static void expect_file(const char *path, const char *content)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, 64);
	for (int waits = 0; waits < 6000 && access(path, F_OK) < 0; waits++)
		poll(NULL, 0, 10);
	assert_int_equal(small_file_read(path, &text), 0);
	assert_string_equal(buf_text(&text), content);
}

static void retry_never_overwrites_a_later_write(void **state)
{
	char directory[] = "/tmp/meridian-storage-XXXXXX";

	(void)state;
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
	state_file_retry(&state_plain, "early", SPAN_LIT("before the start"));
	state_files_start();
	state_file_retry(&state_plain, "replaced", SPAN_LIT("old"));
	assert_int_equal(state_file_save(&state_plain, "replaced", SPAN_LIT("new")), 0);
	state_file_retry(&state_plain, "removed", SPAN_LIT("old"));
	assert_int_equal(state_file_remove(&state_plain, "removed"), 0);
	state_file_retry(&state_plain, "retried", SPAN_LIT("saved"));
	expect_file("retried", "saved");
	state_files_stop();
	expect_file("replaced", "new");
	assert_int_equal(unlink("replaced") | unlink("retried"), 0);
	assert_int_equal(rmdir(directory), 0); /* nothing else was written */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(retry_never_overwrites_a_later_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
