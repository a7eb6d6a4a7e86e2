/* SPDX-License-Identifier: Apache-2.0
 *
 * parallel: a blocking parallel for loop, with up to one thread per CPU at the caller's priority.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/buf.h"

struct parallel_scratch { /* per thread; the arena is emptied before each call */
	struct arena arena;
	struct buf bytes;
};
/* Processes item i. After a negative errno, no further item starts. */
typedef int (*parallel_fn)(void *arg, size_t i, struct parallel_scratch *scratch);

/* Runs 0 to n - 1 in any order. Errors: from `fn`; -ECANCELED if the optional `stop` is set. */
int parallel_for(size_t n, parallel_fn fn, void *arg, const _Atomic bool *stop);
