/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of save_retry. Full and read-only file systems: tests/e2e/test_full_disk.py.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/state/saved_state.h"

#include <poll.h>
#include <semaphore.h>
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

static sem_t disk_recovers;

static int hang(const struct disk_op *op)
{
	(void)op;
	return sem_wait(&disk_recovers);
}

static bool encode_content(void *arg, struct buf *out)
{
	buf_add_str(out, arg);
	return true;
}

static int ignore_content(void *arg, struct span bytes)
{
	(void)arg;
	(void)bytes;
	return 0;
}

/* The save finds a hung disk, and its retry finds no directory. */
static void a_retry_that_fails_for_good_leaves_the_file_unsaved(void **state)
{
	static struct saved_state file = { .name = "file",
					   .file = &state_plain,
					   .max_bytes = 64,
					   .encode = encode_content,
					   .decode = ignore_content };
	char directory[] = "/tmp/meridian-storage-XXXXXX", content[] = "content";
	struct loop *loop;

	(void)state;
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
	assert_int_equal(sem_init(&disk_recovers, 0, 0), 0);
	assert_int_equal(loop_new("test", &loop), 0);
	state_files_start();
	saved_states_start(loop, "state", NULL, NULL);
	assert_int_equal(saved_state_open(&file, content), -ENOENT);
	disk_call_set_limit(1);
	assert_int_equal(disk_call((struct disk_op){ hang, .path = "state/other" }), -DISK_EHUNG);
	assert_true(saved_state_commit(&file) < 0);
	disk_call_set_limit(0);
	sem_post(&disk_recovers);
	state_file_retry(&state_plain, "later", SPAN_LIT("saved")); /* retries run in order */
	expect_file("later", "saved");
	assert_true(saved_state_is_unsaved(&file));

	assert_int_equal(mkdir("state", 0700), 0);
	saved_state_changed(&file); /* with the same content */
	state_files_flush();
	assert_false(saved_state_is_unsaved(&file));
	expect_file("state/file", content);
	saved_state_close(&file);
	state_files_stop();
	loop_free(loop);
	assert_int_equal(unlink("state/file") | rmdir("state") | unlink("later"), 0);
	assert_int_equal(rmdir(directory), 0);
}

static const struct state_file final_file = { &format_plain, .mode = 0600, .no_retry = true },
			       early_file = { &format_plain, .mode = 0600, .is_early = true },
			       shared_file = { &format_plain, .mode = 0600, .is_shared = true };

static void only_the_owner_changes_files(void **state)
{
	char directory[] = "/tmp/meridian-storage-XXXXXX";

	(void)state;
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
	assert_int_equal(state_file_save(&state_plain, "saved", SPAN_LIT("old")), 0);
	assert_int_equal(state_file_save(&state_plain, "removed", SPAN_LIT("old")), 0);

	state_files_start(); /* a new process that fails */
	state_dir_set(STATE_DIR_AWAITED);
	assert_int_equal(state_file_save(&state_plain, "saved", SPAN_LIT("failed")), 0);
	assert_int_equal(state_file_remove(&state_plain, "removed"), 0);
	assert_int_equal(state_file_save(&final_file, "saved", SPAN_LIT("")), -STATE_ENOT_OWNER);
	assert_int_equal(state_file_save(&early_file, "early", SPAN_LIT("failed")), 0);
	state_files_stop();
	expect_file("saved", "old");
	expect_file("removed", "old");
	expect_file("early", "failed");

	state_files_start(); /* one that succeeds */
	state_dir_set(STATE_DIR_AWAITED);
	assert_int_equal(state_file_save(&state_plain, "saved", SPAN_LIT("first")), 0);
	assert_int_equal(state_file_save(&state_plain, "saved", SPAN_LIT("new")), 0);
	assert_int_equal(state_file_remove(&state_plain, "removed"), 0);
	state_dir_set(STATE_DIR_OWNED);
	expect_file("saved", "new");

	state_dir_set(STATE_DIR_OFFERED); /* and is replaced in turn */
	assert_int_equal(state_file_save(&final_file, "saved", SPAN_LIT("last")), 0);
	state_dir_set(STATE_DIR_RELEASED);
	assert_int_equal(state_file_save(&state_plain, "saved", SPAN_LIT("late")), 0);
	assert_int_equal(state_file_remove(&state_plain, "saved"), 0);
	assert_int_equal(state_file_save(&early_file, "early", SPAN_LIT("late")), 0);
	assert_int_equal(state_file_create(&state_plain, "key", SPAN_LIT("")), -STATE_ENOT_OWNER);
	assert_int_equal(state_file_save(&shared_file, "shared", SPAN_LIT("late")), 0);
	state_files_stop();
	expect_file("saved", "last");
	expect_file("early", "failed");
	assert_int_equal(unlink("saved") | unlink("early") | unlink("shared"), 0);
	assert_int_equal(rmdir(directory), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(retry_never_overwrites_a_later_write),
		cmocka_unit_test(a_retry_that_fails_for_good_leaves_the_file_unsaved),
		cmocka_unit_test(only_the_owner_changes_files),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
