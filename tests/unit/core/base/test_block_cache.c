/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/block_cache: reuse, block sizes, the limit, and the detection of misuse.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/block_cache.h"

#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void *take(size_t bytes)
{
	void *at = block_cache_alloc(bytes);

	assert_non_null(at);
	assert_true(malloc_usable_size(at) >= bytes);
	return at;
}

static void give(void *at)
{
	block_cache_free(at);
}

static void freed_block_is_kept_for_the_next_allocation(void **state)
{
	void *first = take(100);

	(void)state;
	give(first);
	void *other = malloc(100);
	assert_ptr_not_equal(other, first);
	assert_ptr_equal(take(100), first);
	give(first);
	give(other);
	give(NULL);
}

static void blocks_from_any_source_are_large_enough(void **state)
{
	(void)state;
	for (size_t bytes = 1; bytes < 24000; bytes++) {
		give(malloc(bytes));
		give(take(bytes));
		free(take(bytes + 1));
	}
}

/* The second pass gets the memory of the first from malloc(), which must not look cached. */
static void full_cache_returns_its_blocks(void **state)
{
	enum { BYTES = 4000, N_BLOCKS = 8 * BLOCK_CACHE_MAX_BYTES / BYTES };
	static void *blocks[N_BLOCKS];
	size_t before = mallinfo2().uordblks;

	(void)state;
	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < N_BLOCKS; i++)
			blocks[i] = take(BYTES);
		for (size_t i = 0; i < N_BLOCKS; i++)
			give(blocks[i]);
	}
	assert_true(mallinfo2().uordblks < before + (size_t)2 * BLOCK_CACHE_MAX_BYTES);
}

static void misuse_aborts(void **state)
{
	(void)state;
	for (int is_double_free = 0; is_double_free < 2; is_double_free++) {
		void **block = take(100);
		int status;

		give(block);
		pid_t pid = fork();
		if (pid == 0) {
			signal(SIGABRT, SIG_DFL);
			close(STDERR_FILENO);
			if (is_double_free)
				give(block);
			else
				*block = &status;
			take(100);
			_exit(0);
		}
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
	}
}

static void *cache_one_block(void *arg)
{
	(void)arg;
	block_cache_enable();
	char *live = take(16);
	give(take(16));
	return strncpy(live, "ip.counter", 16);
}

/* LeakSanitizer checks that the thread's cache is freed. */
static void live_block_outlasts_its_thread(void **state)
{
	pthread_t thread;
	void *live = NULL;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, cache_one_block, NULL), 0);
	assert_int_equal(pthread_join(thread, &live), 0);
	assert_string_equal(live, "ip.counter");
	give(live);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(freed_block_is_kept_for_the_next_allocation),
		cmocka_unit_test(blocks_from_any_source_are_large_enough),
		cmocka_unit_test(full_cache_returns_its_blocks),
		cmocka_unit_test(misuse_aborts),
		cmocka_unit_test(live_block_outlasts_its_thread),
	};

	block_cache_enable();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
