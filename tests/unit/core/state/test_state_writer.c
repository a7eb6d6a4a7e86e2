/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/state_writer: order, replacement of waiting writes, and that none is lost.
 */
#include "core/state/state_file.h"

#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

static char written[32];
static sem_t has_begun, may_go_on;

struct test_job {
	struct state_write write;
	char content; /* '!' blocks, like a hung disk */
};

static void job_run(struct state_write *write)
{
	const struct test_job *job = CONTAINER_OF(write, struct test_job, write);

	if (job->content == '!') {
		sem_post(&has_begun);
		sem_wait(&may_go_on);
	}
	size_t len = strlen(written);
	snprintf(written + len, sizeof(written) - len, "%c%s", job->content,
		 write->must_sync ? "s" : "");
}

static void job_free(struct state_write *write)
{
	free(CONTAINER_OF(write, struct test_job, write));
}

static struct state_write *write_of(char path, char content, bool must_sync)
{
	struct test_job *job = malloc(sizeof(*job));

	assert_non_null(job);
	*job = (struct test_job){ { .must_sync = must_sync, .run = job_run, .free = job_free },
				  content };
	snprintf(job->write.path, sizeof(job->write.path), "state/%c", path);
	return &job->write;
}

static void submit(char path, char content, bool must_sync)
{
	state_file_submit(write_of(path, content, must_sync));
}

static void only_the_newest_write_of_a_file_waits_for_a_hung_disk(void **state)
{
	(void)state;
	written[0] = '\0';
	assert_int_equal(sem_init(&has_begun, 0, 0), 0);
	assert_int_equal(sem_init(&may_go_on, 0, 0), 0);
	state_files_start();
	submit('a', '!', false);
	sem_wait(&has_begun);
	submit('a', '1', true);
	submit('b', '2', false);
	submit('a', '3', false);
	sem_post(&may_go_on);
	state_files_flush();
	assert_string_equal(written, "!23s");
	submit('a', '4', false);
	state_files_stop();
	assert_string_equal(written, "!23s4");
}

static void a_write_that_runs_now_passes_another_hung_disk(void **state)
{
	(void)state;
	written[0] = '\0';
	state_files_start();
	submit('a', '!', false);
	sem_wait(&has_begun);
	submit('b', '1', false);
	state_file_run(write_of('b', '2', false));
	assert_string_equal(written, "2");
	sem_post(&may_go_on);
	state_files_stop();
	assert_string_equal(written, "2!");
}

static void a_hung_directory_does_not_delay_another(void **state)
{
	struct state_write *other = write_of('b', '1', false), *hung = write_of('a', '!', false);

	(void)state;
	written[0] = '\0';
	snprintf(hung->path, sizeof(hung->path), "identity/a");
	state_files_start();
	state_file_submit(hung);
	sem_wait(&has_begun);
	state_file_submit(other);
	for (int waits = 0; waits < 3000 && state_file_status("state/b") != 0; waits++)
		poll(NULL, 0, 10);
	assert_int_equal(state_file_status("identity/a"), STATE_FILE_PENDING);
	sem_post(&may_go_on);
	state_files_stop();
	assert_string_equal(written, "1!");
}

static void before_the_start_it_is_written_at_once(void **state)
{
	(void)state;
	written[0] = '\0';
	submit('a', '1', false);
	assert_string_equal(written, "1");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_newest_write_of_a_file_waits_for_a_hung_disk),
		cmocka_unit_test(a_write_that_runs_now_passes_another_hung_disk),
		cmocka_unit_test(a_hung_directory_does_not_delay_another),
		cmocka_unit_test(before_the_start_it_is_written_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
