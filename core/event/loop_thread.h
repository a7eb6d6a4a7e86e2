/* SPDX-License-Identifier: Apache-2.0
 *
 * loop_thread: a thread that runs an event loop, with a mailbox for other threads.
 *
 * Set up the thread's objects on its loop before it starts. A thread that never started is stopped
 * in the same way as one that ran. One owning thread makes all calls.
 */
#pragma once

#include "core/event/mailbox.h"

struct loop_thread {
	struct loop *loop;      /* owned; only the thread uses it once started */
	struct mailbox mailbox; /* any thread may post */
	void (*on_end)(void *arg);
	void *arg;
	pthread_t thread;
	struct mail stop_mail;
	bool started, ended;
};

/* `on_end`, if not NULL, frees what only the thread may touch. It runs on the thread after the loop
 * has ended, or in loop_thread_stop() if the thread never started. The mailbox is then closed.
 * Errors: -ENOMEM, -EMFILE, which leave nothing to free. */
int loop_thread_init(struct loop_thread *thread, const char *name, void (*on_end)(void *arg),
		     void *arg);
/* Errors: -EAGAIN. */
int loop_thread_start(struct loop_thread *thread);
/* The thread's CPU time; 0 unless it is running. */
int64_t loop_thread_cpu_ns(const struct loop_thread *thread);
/* Stops the loop after the queued mails, and joins the thread. Does nothing if the thread has ended
 * or the struct is zeroed. */
void loop_thread_stop(struct loop_thread *thread);
/* For a thread that stops its own loop. */
void loop_thread_join(struct loop_thread *thread);
/* Frees the loop. The thread must have ended, or the struct be zeroed. */
void loop_thread_fini(struct loop_thread *thread);
