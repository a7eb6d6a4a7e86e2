/* SPDX-License-Identifier: Apache-2.0
 *
 * thread: the alternate signal stack is in the thread's outermost frame, which a stack overflow
 * leaves intact. Its pages use no memory until a signal arrives.
 */
#include "core/base/thread.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/crash.h"
#include "core/base/error.h"

struct thread_launch {
	char name[CRASH_THREAD_NAME_BYTES];
	void *(*fn)(void *arg);
	void *arg;
};

static void *thread_entry(void *arg)
{
	const struct thread_launch launch = *(struct thread_launch *)arg;
	char signal_stack[CRASH_STACK_BYTES];
	const stack_t before = crash_use_stack(signal_stack);

	free(arg);
	pthread_setname_np(pthread_self(), launch.name);
	void *result = launch.fn(launch.arg);
	(void)sigaltstack(&before, NULL);
	return result;
}

int thread_create(const char *name, void *(*fn)(void *arg), void *arg, pthread_t *ret_thread)
{
	struct thread_launch *launch = malloc(sizeof(*launch));

	if (!launch)
		return err_new(-ENOMEM);
	*launch = (struct thread_launch){ .fn = fn, .arg = arg };
	snprintf(launch->name, sizeof(launch->name), "%.15s", name);
	int r = -pthread_create(ret_thread, NULL, thread_entry, launch);
	if (r == 0)
		return 0;
	free(launch);
	return err_new(r);
}
