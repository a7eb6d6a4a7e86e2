/* SPDX-License-Identifier: Apache-2.0
 *
 * test_waf_alloc: the block cache of a WAF thread.
 */
#include "edge/guard/waf_alloc.h"

#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/edge/edge_test.h"

static void test_a_freed_block_is_reused_only_if_it_is_large_enough(void **state)
{
	(void)state;
	waf_alloc_use_cache();
	for (size_t size = 0; size < WAF_ALLOC_MAX_BYTES + 40; size++) {
		waf_alloc_delete(malloc(size)); /* as from a thread without a cache */
		for (size_t wanted = size; wanted < size + 40; wanted++) {
			void *block = waf_alloc_new(wanted);
			assert_true(malloc_usable_size(block) >= wanted);
			waf_alloc_delete(block);
		}
	}
	waf_alloc_delete(NULL);
}

/* Returns a live block if it is the last one that fitted in the cache. */
static void *overfill_cache(void *arg)
{
	void *blocks[2 * WAF_ALLOC_DEPTH];

	(void)arg;
	waf_alloc_use_cache();
	for (size_t i = 0; i < ARRAY_LEN(blocks); i++)
		blocks[i] = waf_alloc_new(16);
	for (size_t i = 0; i < ARRAY_LEN(blocks); i++)
		waf_alloc_delete(blocks[i]);
	void *kept = waf_alloc_new(16);
	return kept == blocks[WAF_ALLOC_DEPTH - 1] ? strncpy(kept, "ip.counter", 16) : NULL;
}

/* LeakSanitizer checks that the cache is freed. */
static void test_a_cache_is_bounded_and_live_blocks_outlast_its_thread(void **state)
{
	pthread_t thread;
	void *kept = NULL;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, overfill_cache, NULL), 0);
	assert_int_equal(pthread_join(thread, &kept), 0);
	assert_non_null(kept);
	assert_string_equal(kept, "ip.counter");
	waf_alloc_delete(kept);
}

static void test_a_double_free_aborts(void **state)
{
	int status = 0;
	pid_t pid = fork();

	(void)state;
	assert_return_code(pid, 0);
	if (pid == 0) {
		signal(SIGABRT, SIG_DFL);
		close(STDERR_FILENO);
		waf_alloc_use_cache();
		void *first = waf_alloc_new(40), *second = waf_alloc_new(40);
		waf_alloc_delete(first);
		waf_alloc_delete(second);
		waf_alloc_delete(first);
		_exit(0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_cache_is_bounded_and_live_blocks_outlast_its_thread),
		cmocka_unit_test(test_a_freed_block_is_reused_only_if_it_is_large_enough),
		cmocka_unit_test(test_a_double_free_aborts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
