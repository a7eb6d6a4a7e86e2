/* SPDX-License-Identifier: Apache-2.0 */
#include "core/event/file_writer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/small_file.h"

static void a_writer_counts_until_it_closes_or_times_out(void **state)
{
	char path[] = "/tmp/meridian-writer-XXXXXX";

	(void)state;
	close(mkstemp(path));
	struct file_writer_state idle = file_writer_state(path);
	assert_true(file_writer_was_idle(path, idle));

	int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
	assert_false(file_writer_was_idle(path, idle));
	assert_int_equal(write(fd, "half", 4), 4);
	struct file_writer_state writing = file_writer_state(path);
	assert_true(writing.is_open);
	assert_false(file_writer_was_idle(path, writing));
	assert_false(file_writer_is_open(path, 0));
	assert_int_equal(ftruncate(fd, 1), 0);
	assert_true(file_writer_is_open(path, 0));
	writing = file_writer_state(path);

	close(fd);
	idle = file_writer_state(path);
	assert_int_not_equal(idle.stamp, writing.stamp);
	assert_true(file_writer_was_idle(path, idle));
	unlink(path);
}

static void the_writer_of_a_replaced_file_does_not_count(void **state)
{
	char path[] = "/tmp/meridian-writer-XXXXXX";
	int fd = mkstemp(path);

	(void)state;
	assert_false(file_writer_state("/tmp").is_open); /* its events have names */
	assert_false(file_writer_state(path).is_open);
	assert_int_equal(write(fd, "half", 4), 4);
	assert_true(file_writer_state(path).is_open);
	assert_int_equal(small_file_write_nosync(path, SPAN_LIT("whole"), 0600), 0);
	struct file_writer_state replaced = file_writer_state(path);
	assert_false(replaced.is_open);
	assert_int_equal(small_file_write_nosync(path, SPAN_LIT("again"), 0600), 0);
	assert_true(file_writer_was_idle(path, replaced));
	unlink(path);
	assert_false(file_writer_was_idle(path, replaced));
	assert_false(file_writer_state(path).is_open);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_writer_counts_until_it_closes_or_times_out),
		cmocka_unit_test(the_writer_of_a_replaced_file_does_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
