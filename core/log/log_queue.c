/* SPDX-License-Identifier: Apache-2.0
 *
 * log_queue: entries are numbered by two counters, so a caller that stops waiting leaves nothing to
 * clean up.
 */
#include "core/log/log_queue.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>

#include "core/base/clock.h"
#include "core/base/thread.h"

enum { MAX_QUEUED = 1024, ENTRY_WAIT_MS = 200, STOP_WAIT_MS = 3000 };

struct log_entry {
	STAILQ_ENTRY(log_entry) link;
	void (*fn)(const void *arg);
	max_align_t arg[];
};

static struct {
	pthread_mutex_t lock; /* protects what follows */
	pthread_cond_t queued, done;
	STAILQ_HEAD(, log_entry) entries;
	uint64_t n_queued, n_done;
	pthread_t thread;
	bool is_started, is_stalled;
} queue = { .lock = PTHREAD_MUTEX_INITIALIZER,
	    .queued = PTHREAD_COND_INITIALIZER,
	    .done = PTHREAD_COND_INITIALIZER,
	    .entries = STAILQ_HEAD_INITIALIZER(queue.entries) };

static void *log_queue_thread(void *arg)
{
	pthread_mutex_lock(&queue.lock);
	while (queue.is_started) {
		struct log_entry *entry = STAILQ_FIRST(&queue.entries);

		if (!entry) {
			queue.is_stalled = false;
			pthread_cond_wait(&queue.queued, &queue.lock);
			continue;
		}
		STAILQ_REMOVE_HEAD(&queue.entries, link);
		pthread_mutex_unlock(&queue.lock);
		entry->fn(entry->arg);
		free(entry);
		pthread_mutex_lock(&queue.lock);
		queue.n_done++;
		pthread_cond_broadcast(&queue.done);
	}
	pthread_mutex_unlock(&queue.lock);
	return arg;
}

/* With the lock held. Waits for the entries that are queued now. */
static bool await_log_entries(int64_t wait_ms)
{
	const int64_t ns = mono_add_ms(mono_read(), wait_ms).ns, ns_per_s = MS_PER_S * NS_PER_MS;
	const struct timespec until = { ns / ns_per_s, ns % ns_per_s };
	const uint64_t last = queue.n_queued;

	while (queue.n_done < last &&
	       pthread_cond_clockwait(&queue.done, &queue.lock, CLOCK_MONOTONIC, &until) == 0)
		;
	return queue.n_done >= last;
}

bool log_queue_run(void (*fn)(const void *arg), struct span arg)
{
	pthread_mutex_lock(&queue.lock);
	if (!queue.is_started || pthread_equal(queue.thread, pthread_self())) {
		pthread_mutex_unlock(&queue.lock);
		fn(arg.at);
		return true;
	}
	struct log_entry *entry = queue.n_queued - queue.n_done < MAX_QUEUED
					  ? malloc(sizeof(*entry) + arg.len)
					  : NULL;
	const bool is_queued = entry;
	if (is_queued) {
		entry->fn = fn;
		if (arg.len)
			memcpy(entry->arg, arg.at, arg.len);
		STAILQ_INSERT_TAIL(&queue.entries, entry, link);
		queue.n_queued++;
		pthread_cond_signal(&queue.queued);
		if (!queue.is_stalled && !await_log_entries(ENTRY_WAIT_MS))
			queue.is_stalled = true;
	}
	pthread_mutex_unlock(&queue.lock);
	return is_queued;
}

void log_queue_start(void)
{
	pthread_mutex_lock(&queue.lock);
	if (!queue.is_started)
		queue.is_started =
			thread_create("log-write", log_queue_thread, NULL, &queue.thread) == 0;
	pthread_mutex_unlock(&queue.lock);
}

bool log_queue_stop(void)
{
	pthread_mutex_lock(&queue.lock);
	bool is_idle = await_log_entries(STOP_WAIT_MS), must_join = is_idle && queue.is_started;
	queue.is_started &= !is_idle;
	pthread_cond_signal(&queue.queued);
	pthread_mutex_unlock(&queue.lock);
	if (must_join)
		pthread_join(queue.thread, NULL);
	return is_idle;
}
