/* SPDX-License-Identifier: Apache-2.0
 *
 * parallel: much work of one kind by as many threads as there are processors, at the caller's
 * priority. Who calls waits.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/buf.h"

struct crew_scratch { /* a thread's own; the arena is emptied before each call */
	struct arena arena;
	struct buf bytes;
};
/* Does the i-th; negative: -errno, and nobody begins another. */
typedef int (*crew_fn)(void *arg, size_t i, struct crew_scratch *scratch);

/* All of 0 to n - 1, in any order; the first error. -ECANCELED: `stop` (NULL: none) became true. */
int crew_run(size_t n, crew_fn fn, void *arg, const _Atomic bool *stop);
