/* SPDX-License-Identifier: Apache-2.0
 *
 * exit_deadline: a thread that wakes each second.
 */
#include "daemon/lifecycle/exit_deadline.h"

#include <unistd.h>

#include "core/base/disk_call.h"
#include "core/base/thread.h"
#include "core/log/log.h"
#include "core/process/process.h"

enum { HUNG_DISK_S = 5, MAX_S = 60 };

static void *exit_deadline_thread(void *arg)
{
	struct exit_deadline *deadline = arg;
	struct timespec until;

	for (int s = 0; s < HUNG_DISK_S || (s < MAX_S && !disk_calls_overdue(NULL, NULL)); s++) {
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec++;
		if (sem_clockwait(&deadline->is_met, CLOCK_MONOTONIC, &until) == 0)
			return NULL;
	}
	alarm(2); /* the log may be on that disk */
	LOG_ERROR("process.exit_forced",
		  kv_str("msg", "a thread did not end, probably because a disk does not respond; "
				"exiting without the unsaved changes"));
	_exit(PROCESS_EXIT_FAILED);
}

void exit_deadline_start(struct exit_deadline *deadline)
{
	sem_init(&deadline->is_met, 0, 0);
	deadline->has_thread = thread_create("exit-deadline", exit_deadline_thread, deadline,
					     &deadline->thread) == 0;
}

void exit_deadline_stop(struct exit_deadline *deadline)
{
	sem_post(&deadline->is_met);
	if (deadline->has_thread)
		pthread_join(deadline->thread, NULL);
	sem_destroy(&deadline->is_met);
}
