/* SPDX-License-Identifier: Apache-2.0
 *
 * thread: starts a thread with what a crash report needs: a name, and an alternate signal stack.
 */
#pragma once

#include <pthread.h>

/* As pthread_create(). The first 15 bytes of `name` are copied. `fn` must return, not call
 * pthread_exit(). Errors: -ENOMEM, -EAGAIN. */
int thread_create(const char *name, void *(*fn)(void *arg), void *arg, pthread_t *ret_thread);
