/* SPDX-License-Identifier: Apache-2.0
 *
 * cpu_affinity: pins a worker and its sockets to one CPU, so that a query is answered on the CPU
 * that received it. Failures are logged and not fatal. The control thread's.
 */
#pragma once

#include <pthread.h>

enum { PIN_NONE = -1 };

/* Assigns the allowed CPUs round robin. Returns PIN_NONE if they are unknown. */
int affinity_cpu_of(unsigned slot);
/* Gives this socket the packets for its address that arrive on `cpu`. PIN_NONE undoes the setting
 * of a previous process. */
void affinity_pin_socket(int fd, int cpu);
void affinity_pin_thread(pthread_t thread, int cpu); /* PIN_NONE is fine */
