/* SPDX-License-Identifier: Apache-2.0
 *
 * parallel: threads claim batches of indexes from an atomic counter.
 */
#include "gtm/dnssec/parallel.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "core/base/cgroup.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/thread.h"

enum {
	MAX_THREADS = 32,
	PER_THREAD = 256, /* fewer items do not repay the cost of a thread */
	BATCH_SIZE = 32,
};

struct parallel_loop {
	size_t n;
	parallel_fn fn;
	void *arg;
	const _Atomic bool *stop;
	_Atomic size_t next;
	_Atomic int r;
};

static void *parallel_work(void *arg)
{
	struct parallel_loop *loop = arg;
	struct parallel_scratch scratch;

	arena_init(&scratch.arena, SIZE_MAX);
	buf_init(&scratch.bytes, SIZE_MAX);
	for (size_t from; (from = atomic_fetch_add(&loop->next, BATCH_SIZE)) < loop->n;) {
		if (loop->stop && *loop->stop)
			loop->r = err_new(-ECANCELED);
		for (size_t i = from; i < MIN(from + BATCH_SIZE, loop->n) && loop->r == 0; i++) {
			arena_reset(&scratch.arena);
			int r = loop->fn(loop->arg, i, &scratch);
			if (r < 0)
				loop->r = r;
		}
	}
	arena_fini(&scratch.arena);
	buf_fini(&scratch.bytes);
	return NULL;
}

int parallel_for(size_t n, parallel_fn fn, void *arg, const _Atomic bool *stop)
{
	struct parallel_loop loop = { .n = n, .fn = fn, .arg = arg, .stop = stop };
	size_t n_cpus = n < PER_THREAD ? 0 : cgroup_cpu_count(); /* it reads files */
	size_t n_threads = 0;
	size_t wanted = MIN(MIN(n / PER_THREAD, n_cpus), (size_t)MAX_THREADS);
	pthread_t threads[MAX_THREADS];

	while (n_threads < wanted &&
	       thread_create("dnssec-sign", parallel_work, &loop, &threads[n_threads]) == 0)
		n_threads++;
	if (n_threads == 0)
		parallel_work(&loop);
	for (size_t i = 0; i < n_threads; i++)
		pthread_join(threads[i], NULL);
	return err_pass(loop.r);
}
