/* SPDX-License-Identifier: Apache-2.0
 *
 * cpu_count: how many CPUs this process can keep busy. Any thread.
 */
#pragma once

#include <stddef.h>

/* The CPUs of the affinity mask, limited by the cgroup's CPU quota. At least 1. */
size_t cpu_count(void);

/* The lowest CPU quota of a cgroup and its ancestors, rounded up to whole CPUs; SIZE_MAX if there
 * is none. `membership` is a file like /proc/self/cgroup, and `mount` a directory like
 * /sys/fs/cgroup, of cgroup v1 or v2. */
size_t cpu_count_of_cgroup(const char *membership, const char *mount);
