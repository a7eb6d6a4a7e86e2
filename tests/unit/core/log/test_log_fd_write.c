/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/log_file. A disk that is full, and logrotate: tests/e2e/test_log_rotation.py.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/log/log_fd_write.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "core/base/obj.h"

enum { LONG_MS = 60000, MANY_BYTES = 1 << 20 };

struct stage {
	char folder[40], path[64];
	struct log_file file;
	int reader;
	char said[MANY_BYTES];
};

static int stage_open(void **state)
{
	struct stage *stage = calloc(1, sizeof(*stage));

	snprintf(stage->folder, sizeof(stage->folder), "/tmp/meridian-log-file-XXXXXX");
	stage->file.fd = stage->reader = -1;
	*state = stage;
	if (!mkdtemp(stage->folder))
		return -1;
	snprintf(stage->path, sizeof(stage->path), "%s/log", stage->folder);
	return 0;
}

static int stage_close(void **state)
{
	struct stage *stage = *state;

	log_file_close(&stage->file);
	fd_drop(&stage->reader);
	unlink(stage->path);
	rmdir(stage->folder);
	free(stage);
	return 0;
}

static void pipe_open(struct stage *stage, int64_t patience_ms)
{
	assert_return_code(mkfifo(stage->path, 0600), errno);
	stage->reader = open(stage->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	assert_return_code(stage->reader, errno);
	assert_int_equal(log_file_open(stage->path, patience_ms, &stage->file), 0);
}

static const char *read_all(struct stage *stage, int fd)
{
	size_t len = 0;
	ssize_t n;

	while ((n = read(fd, stage->said + len, MANY_BYTES - 1 - len)) > 0)
		len += (size_t)n;
	stage->said[len] = '\0';
	return stage->said;
}

/* Lines of this length until one is lost. */
static void fill(struct stage *stage, size_t len)
{
	char line[1024];
	int r = 0;

	memset(line, 'x', sizeof(line));
	line[len - 1] = '\n';
	for (int i = 0; r == 0; i++) {
		struct span rest = span_of(line, len);
		assert_true(i < MANY_BYTES);
		r = log_file_write(&stage->file, &rest);
		assert_int_equal(rest.len, r == 0 ? 0 : len);
	}
	assert_int_equal(r, -EAGAIN);
}

static void pipe_that_nobody_reads_is_not_waited_for(void **state)
{
	struct stage *stage = *state;
	struct span after = SPAN_LIT("after\n");

	pipe_open(stage, 0);
	fill(stage, 700);
	const char *said = read_all(stage, stage->reader);
	assert_int_equal(strlen(said) % 700, 0); /* whole lines */
	assert_int_equal(log_file_write(&stage->file, &after), 0);
	assert_string_equal(read_all(stage, stage->reader), "after\n");
}

static void patience_ends_once_and_not_with_each_line(void **state)
{
	struct stage *stage = *state;
	struct span line = SPAN_LIT("one\n");

	pipe_open(stage, 1);
	fill(stage, 700);
	assert_true(stage->file.timed_out);
	stage->file.timeout_ms = LONG_MS; /* who would wait now would wait for long */
	assert_int_equal(log_file_write(&stage->file, &line), -EAGAIN);
	read_all(stage, stage->reader);
	assert_int_equal(log_file_write(&stage->file, &line), 0);
	assert_false(stage->file.timed_out);
}

static void pipe_without_a_reader_is_an_error(void **state)
{
	struct stage *stage = *state;

	assert_return_code(mkfifo(stage->path, 0600), errno);
	assert_int_equal(log_file_open(stage->path, LONG_MS, &stage->file), -ENXIO);
}

/* A limit of the process stands for a disk that is full in the middle of a line. */
static void line_that_broke_off_is_ended_before_the_next(void **state)
{
	struct stage *stage = *state;
	struct span first = SPAN_LIT("one\ntwo\n"), next = SPAN_LIT("three\n");
	struct rlimit before, small;

	assert_int_equal(log_file_open(stage->path, 0, &stage->file), 0);
	assert_return_code(getrlimit(RLIMIT_FSIZE, &before), errno);
	small = before;
	small.rlim_cur = 6;
	assert_ptr_not_equal(signal(SIGXFSZ, SIG_IGN), SIG_ERR);
	assert_return_code(setrlimit(RLIMIT_FSIZE, &small), errno);
	int r = log_file_write(&stage->file, &first);
	assert_return_code(setrlimit(RLIMIT_FSIZE, &before), errno);
	assert_int_equal(r, -EFBIG);
	assert_true(span_eq(first, SPAN_LIT("o\n")));
	assert_int_equal(log_file_write(&stage->file, &next), 0);
	stage->reader = open(stage->path, O_RDONLY | O_CLOEXEC);
	assert_string_equal(read_all(stage, stage->reader), "one\ntw\nthree\n");
}

#define FILE_TEST(test) cmocka_unit_test_setup_teardown(test, stage_open, stage_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
		FILE_TEST(pipe_that_nobody_reads_is_not_waited_for),
		FILE_TEST(patience_ends_once_and_not_with_each_line),
		FILE_TEST(pipe_without_a_reader_is_an_error),
		FILE_TEST(line_that_broke_off_is_ended_before_the_next),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
