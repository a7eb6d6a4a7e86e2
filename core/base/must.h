/* SPDX-License-Identifier: Apache-2.0
 *
 * must: assertions, which are checked in every build.
 *
 * MUST states an invariant of the code. Never use it on input, allocations, the network or the
 * configuration: those failures are ordinary errors. A failed MUST prints the condition, its
 * location and a backtrace, and aborts. The supervisor then restarts the process.
 */
#pragma once

#include <stdbool.h>

#define MUST(cond)                                                                                 \
	do {                                                                                       \
		if (__builtin_expect(!(cond), 0))                                                  \
			must_failed(#cond, __FILE__, __LINE__, __func__);                          \
	} while (0)

/* For checks that walk a list or sum a table. Only in dev, asan and fuzz builds. */
#if defined(MERIDIAN_SLOW_CHECKS)
#define MUST_SLOW(cond) MUST(cond)
#else
#define MUST_SLOW(cond) ((void)sizeof(!(cond)))
#endif

#define UNREACHABLE() must_failed("unreachable", __FILE__, __LINE__, __func__)

__attribute__((cold)) _Noreturn void must_failed(const char *cond, const char *file, int line,
						 const char *func);
