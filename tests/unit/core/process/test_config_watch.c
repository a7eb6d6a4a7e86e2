/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdlib.h>
#include <unistd.h>

#include "core/process/config_watch.h"

static bool news_within(struct config_watch *quiet, const char *path, int n_looks)
{
	bool any = false;

	while (n_looks--) {
		config_watch_begin(quiet);
		config_watch_add(quiet, path);
		any |= config_watch_changed(quiet);
	}
	return any;
}

static void a_file_is_news_when_its_writer_is_done(void **state)
{
	char path[] = "/tmp/meridian-quiet-XXXXXX";
	int fd = mkstemp(path);
	struct config_watch quiet = { 0 };

	(void)state;
	assert_false(news_within(&quiet, path, 1));
	config_watch_accept(&quiet);
	assert_false(news_within(&quiet, path, 100));
	assert_int_equal(write(fd, "half", 4), 4);
	assert_false(news_within(&quiet, path, 100));
	assert_int_equal(write(fd, "rest", 4), 4);
	close(fd);
	assert_false(news_within(&quiet, path, SETTLE_POLLS));
	assert_true(news_within(&quiet, path, 1));
	config_watch_accept(&quiet);
	assert_false(news_within(&quiet, path, 100));
	unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_file_is_news_when_its_writer_is_done),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
