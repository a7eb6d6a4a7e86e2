/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/file_watch.
 */
#include "core/event/file_watch.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/base/hash.h"
#include "core/base/small_file.h"

static void what_changes_from_look_to_look_is_waited_for(void **state)
{
	(void)state;
	struct file_stamps age = { 0 };

	assert_int_equal(file_change_of(&age, 1), FILE_CHANGED); /* as it is */
	age.loaded = age.seen;
	assert_int_equal(file_change_of(&age, 1), FILE_UNCHANGED);
	assert_int_equal(file_change_of(&age, 2), FILE_CHANGING);
	assert_int_equal(file_change_of(&age, 3), FILE_CHANGING);
	assert_int_equal(file_change_of(&age, 3), FILE_CHANGED);
	assert_int_equal(file_change_of(&age, 3), FILE_CHANGED); /* it was not taken */
	age.loaded = age.seen;
	assert_int_equal(file_change_of(&age, 4), FILE_CHANGING);
	assert_int_equal(file_change_of(&age, 3), FILE_UNCHANGED); /* back again */
	uint64_t stamp = 4;
	while (file_change_of(&age, stamp) == FILE_CHANGING)
		stamp++; /* but not for ever */
	assert_true(stamp < 100);
}

struct looker {
	struct file_watch *watch;
	const char *path;
	struct file_stamps age;
	unsigned n_ready;
};

static bool on_look(void *arg)
{
	struct looker *looker = arg;

	file_watch_path(looker->watch, looker->path);
	enum file_change news = file_change_of(&looker->age, hash_file_stamp(looker->path, 0));
	if (news == FILE_CHANGED) {
		looker->n_ready++;
		looker->age.loaded = looker->age.seen;
	}
	return news == FILE_CHANGING;
}

static void a_file_that_was_replaced_is_looked_at(void **state)
{
	(void)state;
	char path[] = "/tmp/meridian-watch-XXXXXX";
	struct looker looker = { .path = path };
	struct loop *loop;

	close(mkstemp(path));
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(file_watch_new(loop, on_look, &looker, &looker.watch), 0);
	assert_false(on_look(&looker));
	assert_int_equal(looker.n_ready, 1);
	for (unsigned n = 2; n < 5; n++) {
		assert_int_equal(small_file_write_nosync(path, SPAN_LIT("text"), 0600), 0);
		while (looker.n_ready < n)
			loop_turn(loop, 1000);
	}
	file_watch_free(looker.watch);
	loop_free(loop);
	unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_changes_from_look_to_look_is_waited_for),
		cmocka_unit_test(a_file_that_was_replaced_is_looked_at),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
