/* SPDX-License-Identifier: Apache-2.0
 *
 * must: reports a failed assertion and aborts. It does not allocate or take any of the program's
 * locks, because the heap may be corrupt.
 */
#include "core/base/must.h"

#include <execinfo.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { MAX_FRAMES = 64, MESSAGE_BYTES = 512 };

void must_failed(const char *cond, const char *file, int line, const char *func)
{
	char message[MESSAGE_BYTES];
	void *frames[MAX_FRAMES];
	int len = snprintf(message, sizeof(message), "MUST failed: %s at %s:%d in %s\n", cond, file,
			   line, func);
	size_t n_bytes = len < 0 ? 0 : (size_t)len;

	if (n_bytes >= sizeof(message))
		n_bytes = sizeof(message) - 1;
	if (write(STDERR_FILENO, message, n_bytes) == (ssize_t)n_bytes)
		backtrace_symbols_fd(frames, backtrace(frames, MAX_FRAMES), STDERR_FILENO);
	abort();
}
