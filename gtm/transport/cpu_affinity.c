/* SPDX-License-Identifier: Apache-2.0
 *
 * cpu_affinity: uses no BPF program, which would select a socket by its index in the SO_REUSEPORT
 * group. The indexes change when an upgraded process has fewer workers.
 */
#include "gtm/transport/cpu_affinity.h"

#include <errno.h>
#include <sched.h>
#include <sys/socket.h>

#include "core/base/obj.h"
#include "core/log/log.h"

static void log_pin_failure(int r)
{
	LOG_WARN("worker.pin", kv_err(r), kv_str("then", "the worker runs on any CPU"));
}

int affinity_cpu_of(unsigned slot)
{
	cpu_set_t cpus;

	if (sched_getaffinity(0, sizeof(cpus), &cpus) < 0) {
		log_pin_failure(-errno);
		return PIN_NONE;
	}
	unsigned n_before = slot % (unsigned)CPU_COUNT(&cpus);
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (CPU_ISSET(cpu, &cpus) && n_before-- == 0)
			return cpu;
	}
	UNREACHABLE();
}

void affinity_pin_socket(int fd, int cpu)
{
	if (setsockopt(fd, SOL_SOCKET, SO_INCOMING_CPU, &cpu, sizeof(cpu)) < 0 && cpu != PIN_NONE)
		log_pin_failure(-errno);
}

void affinity_pin_thread(pthread_t thread, int cpu)
{
	cpu_set_t cpus;

	if (cpu == PIN_NONE)
		return;
	CPU_ZERO(&cpus);
	CPU_SET(cpu, &cpus);
	int r = -pthread_setaffinity_np(thread, sizeof(cpus), &cpus);
	if (r < 0)
		log_pin_failure(r);
}
