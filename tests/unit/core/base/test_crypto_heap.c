/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/crypto_heap: reuse, block sizes, the limit, and the detection of misuse.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/crypto_heap.h"

#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static void *take(size_t bytes)
{
	void *at = crypto_heap_alloc(bytes, NULL, 0);

	assert_non_null(at);
	assert_true(malloc_usable_size(at) >= bytes);
	return at;
}

static void give(void *at)
{
	crypto_heap_free(at, NULL, 0);
}

static int cache_start(void **state)
{
	(void)state;
	crypto_heap_start();
	return 0;
}

static int cache_stop(void **state)
{
	(void)state;
	crypto_heap_stop();
	return 0;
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
	enum { BYTES = 4000, N_BLOCKS = 8 * CRYPTO_HEAP_MAX_BYTES / BYTES };
	static void *blocks[N_BLOCKS];
	size_t before = mallinfo2().uordblks;

	(void)state;
	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < N_BLOCKS; i++)
			blocks[i] = take(BYTES);
		for (size_t i = 0; i < N_BLOCKS; i++)
			give(blocks[i]);
	}
	assert_true(mallinfo2().uordblks < before + 2 * CRYPTO_HEAP_MAX_BYTES);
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

int main(void)
{
#define CACHE_TEST(name) cmocka_unit_test_setup_teardown(name, cache_start, cache_stop)
	const struct CMUnitTest tests[] = {
		CACHE_TEST(freed_block_is_kept_for_the_next_allocation),
		CACHE_TEST(blocks_from_any_source_are_large_enough),
		CACHE_TEST(full_cache_returns_its_blocks),
		CACHE_TEST(misuse_aborts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
