/* SPDX-License-Identifier: Apache-2.0
 *
 * cpu_affinity: a worker and its sockets on one processor, so that a query is answered where the
 * kernel has received it. What the kernel refuses is logged, and queries are answered all the same.
 * The control thread's.
 */
#pragma once

#include <pthread.h>

enum { PIN_NONE = -1 };

/* The processors that we may run on, in turn. PIN_NONE: they are not known. */
int pin_cpu_of(unsigned slot);
/* Among the sockets of its address this one gets what arrives there. PIN_NONE undoes what a process
 * before us has asked for. */
void pin_socket(int fd, int cpu);
void pin_thread(pthread_t thread, int cpu); /* PIN_NONE is fine */
