/* SPDX-License-Identifier: Apache-2.0
 *
 * cgroup: the CPUs and the memory that this process may use. Any thread.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* The CPUs of the affinity mask, limited by the cgroup's CPU quota. At least 1. */
size_t cgroup_cpu_count(void);
/* The host's memory, limited by the cgroup's. */
uint64_t cgroup_memory_bytes(void);

enum cgroup_resource { CGROUP_CPUS, CGROUP_MEMORY_BYTES };

/* The lowest limit of a cgroup and its ancestors; UINT64_MAX if there is none. CPUs are rounded up.
 * `membership` is a file like /proc/self/cgroup, and `mount` a directory like /sys/fs/cgroup, of
 * cgroup v1 or v2. */
uint64_t cgroup_limit(enum cgroup_resource resource, const char *membership, const char *mount);
