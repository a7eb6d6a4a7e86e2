/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/report/access_log_writer. What it writes: test_access_log.c.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/error.h"
#include "core/metrics/metrics.h"
#include "edge/log/access_log.h"

static void file_that_cannot_be_opened_is_an_error(void **state)
{
	const struct access_log_target target = { .file = "/nonexistent/access.log" };
	struct access_log_writer *writer;

	(void)state;
	assert_int_equal(access_log_writer_new(&target, &writer), -ENOENT);
}

static void writer_is_for_its_own_target_alone(void **state)
{
	struct access_log_target target = { .to_syslog = true, .syslog = { .facility = 3 } };
	struct access_log_writer *writer;

	(void)state;
	assert_true(addr_parse(SPAN_LIT("127.0.0.1:514"), &target.syslog.server));
	assert_int_equal(access_log_writer_new(&target, &writer), 0);
	assert_true(access_log_writer_is_for(writer, &target));
	target.syslog.transport = SYSLOG_TCP;
	assert_false(access_log_writer_is_for(writer, &target));
	assert_false(access_log_writer_is_for(writer, &(struct access_log_target){ .file = NULL }));
	access_log_writer_stop(writer);
	access_log_writer_unref(writer);
}

/* Plans may outlive the thread that writes, at the end of the process. */
static void writer_may_end_before_its_last_user(void **state)
{
	const struct access_log_target target = { .file = "/dev/null" };
	struct access_log_writer *writer;

	(void)state;
	assert_int_equal(access_log_writer_new(&target, &writer), 0);
	struct access_log_writer *user = access_log_writer_ref(writer);
	assert_false(access_log_writer_is_unused(writer));
	access_log_writer_stop(writer);
	access_log_writer_unref(writer);
	assert_true(access_log_writer_is_unused(user));
	access_log_writer_unref(user);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(file_that_cannot_be_opened_is_an_error),
		cmocka_unit_test(writer_is_for_its_own_target_alone),
		cmocka_unit_test(writer_may_end_before_its_last_user),
	};

	int n_failed = cmocka_run_group_tests(tests, NULL, NULL);
	metrics_reset();
	return n_failed;
}
