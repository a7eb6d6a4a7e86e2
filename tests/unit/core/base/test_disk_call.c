/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/disk_call. A call that waits for a semaphore stands for a hung disk.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/disk_call.h"

#include <semaphore.h>
#include <stdatomic.h>

enum { SHORT_MS = 20, LONG_MS = 60000 };

static sem_t disk_returns;
static atomic_bool has_returned, has_committed;

static int hang_then_commit(const struct disk_op *op)
{
	(void)op;
	sem_wait(&disk_returns);
	has_committed = disk_call_may_commit();
	has_returned = true;
	return 0;
}

static int echo_input(const struct disk_op *op)
{
	buf_add(op->out, op->in);
	return (int)op->args[0];
}

static int report_return(const struct disk_op *op)
{
	(void)op;
	return has_returned;
}

static void a_helper_returns_the_result_and_the_output(void **state)
{
	struct buf out;

	(void)state;
	buf_init(&out, 5);
	buf_add_str(&out, "a");
	const struct disk_op op = { echo_input, "/dir/file", SPAN_LIT("bcd"), &out, .args = { 7 } };
	disk_call_set_limit(LONG_MS);
	assert_int_equal(disk_call(op), 7);
	assert_false(disk_call_hung());
	assert_string_equal(buf_text(&out), "abcd");
	assert_int_equal(disk_call(op), 7);
	assert_true(out.failed);
	buf_fini(&out);
}

static void an_abandoned_write_blocks_its_directory_and_never_commits(void **state)
{
	const struct disk_op hang = { hang_then_commit, "/dir/file", .is_write = true };
	const struct disk_op next = { report_return, "/dir/file", .is_write = true };
	const struct disk_op beside = { report_return, .path = "/dir/other" };

	(void)state;
	sem_init(&disk_returns, 0, 0);
	disk_call_set_limit(SHORT_MS);
	assert_int_equal(disk_call(hang), -DISK_EHUNG);
	assert_int_equal(disk_call(beside), -DISK_EHUNG);
	assert_true(disk_call_hung());

	disk_call_set_limit(LONG_MS); /* for this limit, the disk may be only slow */
	assert_int_equal(disk_call(beside), false);

	disk_call_set_limit(0);
	sem_post(&disk_returns);
	assert_int_equal(disk_call(next), true);
	assert_false(has_committed);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_helper_returns_the_result_and_the_output),
		cmocka_unit_test(an_abandoned_write_blocks_its_directory_and_never_commits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
