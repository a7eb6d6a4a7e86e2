/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/errands: each runs on another thread, and comes back once.
 */
#include "core/event/thread_pool.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { N_ERRANDS = 100, PATIENCE_MS = 10000 };

/* Turns the loop until cond holds; the test fails when it does not in time. */
#define LOOP_UNTIL(loop, cond)                                                                     \
	do {                                                                                       \
		mono_t until_ = mono_add_ms(mono_read(), PATIENCE_MS);                             \
		while (!(cond) && mono_before(mono_read(), until_))                                \
			assert_int_equal(loop_turn((loop), 100), 0);                               \
		assert_true(cond);                                                                 \
	} while (0)

struct test_job {
	struct job errand;
	pthread_t ran_on;
	pthread_mutex_t *gate; /* waits for it; NULL: none */
	bool ran, back, dropped;
	size_t place; /* among those that are back */
};

static size_t n_back;

static void job_run(struct job *errand)
{
	struct test_job *job = CONTAINER_OF(errand, struct test_job, errand);

	if (job->gate) {
		pthread_mutex_lock(job->gate);
		pthread_mutex_unlock(job->gate);
	}
	job->ran_on = pthread_self();
	job->ran = true;
}

static void on_back(struct mail *mail, bool dropped)
{
	struct job *errand = CONTAINER_OF(mail, struct job, mail);
	struct test_job *job = CONTAINER_OF(errand, struct test_job, errand);

	assert_false(job->back);
	job->back = true;
	job->place = n_back++;
	job->dropped = dropped;
}

static void job_send(struct thread_pool *errands, struct test_job *job, pthread_mutex_t *gate)
{
	*job = (struct test_job){ .errand = { .run = job_run, .mail = { .fn = on_back } },
				  .gate = gate };
	assert_int_equal(thread_pool_submit(errands, &job->errand), 0);
}

static bool all_back(const struct test_job *jobs)
{
	for (int i = 0; i < N_ERRANDS; i++) {
		if (!jobs[i].back)
			return false;
	}
	return true;
}

static void all_run_elsewhere_and_come_back(void **state)
{
	struct test_job jobs[N_ERRANDS];
	struct thread_pool *errands;
	struct mailbox mailbox;
	struct loop *loop;

	(void)state;
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(mailbox_open(&mailbox, loop), 0);
	assert_int_equal(thread_pool_new(&mailbox, &errands), 0);
	for (int i = 0; i < N_ERRANDS; i++)
		job_send(errands, &jobs[i], NULL);
	LOOP_UNTIL(loop, all_back(jobs));
	for (int i = 0; i < N_ERRANDS; i++) {
		assert_true(jobs[i].ran && !jobs[i].dropped);
		assert_false(pthread_equal(jobs[i].ran_on, pthread_self()));
	}
	thread_pool_free(errands);
	mailbox_close(&mailbox);
	loop_free(loop);
}

static void slow_one_does_not_hold_up_the_next(void **state)
{
	pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
	struct thread_pool *errands;
	struct mailbox mailbox;
	struct test_job slow, quick;
	struct loop *loop;

	(void)state;
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(mailbox_open(&mailbox, loop), 0);
	assert_int_equal(thread_pool_new(&mailbox, &errands), 0);
	pthread_mutex_lock(&gate);
	job_send(errands, &slow, &gate);
	job_send(errands, &quick, NULL);
	LOOP_UNTIL(loop, quick.back);
	assert_false(slow.back);
	pthread_mutex_unlock(&gate);
	LOOP_UNTIL(loop, slow.back);
	thread_pool_free(errands);
	mailbox_close(&mailbox);
	loop_free(loop);
}

/* The first holds the thread up until all are there. */
static void who_sends_little_does_not_wait_for_who_sends_much(void **state)
{
	static const struct {
		uint64_t client, cost;
	} rows[] = { { 1, 9 }, { 1, 9 }, { 1, 9 }, { 2, 1 }, { 2, 1 }, { 3, 9 } };
	static const size_t order[] = { 0, 3, 5, 4, 1, 2 };
	pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
	struct test_job jobs[ARRAY_LEN(rows)];
	struct thread_pool *errands;
	struct mailbox mailbox;
	struct loop *loop;

	(void)state;
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(mailbox_open(&mailbox, loop), 0);
	assert_int_equal(thread_pool_new_cpu(&mailbox, &errands), 0);
	pthread_mutex_lock(&gate);
	n_back = 0;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		jobs[i] = (struct test_job){ .errand = { .run = job_run,
							 .mail = { .fn = on_back },
							 .client = rows[i].client,
							 .cost = rows[i].cost },
					     .gate = &gate };
		assert_int_equal(thread_pool_submit(errands, &jobs[i].errand), 0);
	}
	pthread_mutex_unlock(&gate);
	LOOP_UNTIL(loop, n_back == ARRAY_LEN(rows));
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(jobs[order[i]].place, i);
	thread_pool_free(errands);
	mailbox_close(&mailbox);
	loop_free(loop);
}

static void those_that_are_left_are_dropped(void **state)
{
	struct test_job jobs[N_ERRANDS];
	struct thread_pool *errands;
	struct mailbox mailbox;
	struct loop *loop;

	(void)state;
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(mailbox_open(&mailbox, loop), 0);
	assert_int_equal(thread_pool_new(&mailbox, &errands), 0);
	for (int i = 0; i < N_ERRANDS; i++)
		job_send(errands, &jobs[i], NULL);
	thread_pool_free(errands);
	mailbox_close(&mailbox);
	assert_true(all_back(jobs)); /* with whom it ran, and with whom it did not */
	for (int i = 0; i < N_ERRANDS; i++)
		assert_true(jobs[i].dropped);
	loop_free(loop);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_run_elsewhere_and_come_back),
		cmocka_unit_test(slow_one_does_not_hold_up_the_next),
		cmocka_unit_test(who_sends_little_does_not_wait_for_who_sends_much),
		cmocka_unit_test(those_that_are_left_are_dropped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
