/* SPDX-License-Identifier: Apache-2.0
 *
 * path_times: the longest recent response time of each path, which distinguishes a hang
 * from a long poll. All workers share one fixed table. Any thread; a lost update does no harm.
 */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#include "core/base/span.h"

enum { PATH_TIMES_SLOTS = 1 << 16, PATH_TIME_UNKNOWN = -1 };

struct path_times { /* starts zeroed */
	_Atomic uint32_t slots[PATH_TIMES_SLOTS];
};

/* Returns a hash that ignores IDs and query values: /users/1 and /users/2 share it. */
uint64_t path_times_pattern(struct span path, struct span query, uint64_t seed);
/* The same for the first directory: /wiki/a and /wiki/b/c share it. 0: the path has none. */
uint64_t path_times_directory(struct span path, uint64_t seed);
/* `path`: a hash. The result is at most 65,535. */
int64_t path_times_peak_ms(const struct path_times *times, uint32_t path);
/* A longer time becomes the peak. A shorter one moves the peak 1/64 of the way towards it. */
void path_times_add(struct path_times *times, uint32_t path, int64_t took_ms);
