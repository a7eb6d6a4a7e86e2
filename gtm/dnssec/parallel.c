/* SPDX-License-Identifier: Apache-2.0
 *
 * parallel: threads claim batches of indexes from an atomic counter.
 */
#include "gtm/dnssec/parallel.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "core/base/cpu_count.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	MAX_THREADS = 32,
	PER_THREAD = 256, /* fewer items do not repay the cost of a thread */
	PER_GRAB = 32,
};

struct crew {
	size_t n;
	crew_fn fn;
	void *arg;
	const _Atomic bool *stop;
	_Atomic size_t next;
	_Atomic int r;
};

static void *work(void *arg)
{
	struct crew *crew = arg;
	struct crew_scratch scratch;

	arena_init(&scratch.arena, SIZE_MAX);
	buf_init(&scratch.bytes, SIZE_MAX);
	for (size_t from; (from = atomic_fetch_add(&crew->next, PER_GRAB)) < crew->n;) {
		if (crew->stop && *crew->stop)
			crew->r = err_new(-ECANCELED);
		for (size_t i = from; i < MIN(from + PER_GRAB, crew->n) && crew->r == 0; i++) {
			arena_empty(&scratch.arena);
			int r = crew->fn(crew->arg, i, &scratch);
			if (r < 0)
				crew->r = r;
		}
	}
	arena_fini(&scratch.arena);
	buf_fini(&scratch.bytes);
	return NULL;
}

int crew_run(size_t n, crew_fn fn, void *arg, const _Atomic bool *stop)
{
	struct crew crew = { .n = n, .fn = fn, .arg = arg, .stop = stop };
	size_t n_cpus = cpu_count(), n_threads = 0;
	size_t wanted = MIN(MIN(n / PER_THREAD, n_cpus), (size_t)MAX_THREADS);
	pthread_t threads[MAX_THREADS];

	while (n_threads < wanted && pthread_create(&threads[n_threads], NULL, work, &crew) == 0)
		n_threads++;
	if (n_threads == 0)
		work(&crew);
	for (size_t i = 0; i < n_threads; i++)
		pthread_join(threads[i], NULL);
	return err_pass(crew.r);
}
