/* SPDX-License-Identifier: Apache-2.0
 *
 * must: reports a failed assertion and aborts. It does not allocate or take any of the program's
 * locks, because the heap may be corrupt.
 */
#include "core/base/must.h"

#include <stdio.h>

#include "core/base/crash.h"

enum { MESSAGE_BYTES = 512 };

void must_failed(const char *cond, const char *file, int line, const char *func)
{
	char message[MESSAGE_BYTES];

	snprintf(message, sizeof(message), "MUST failed: %s at %s:%d in %s", cond, file, line,
		 func);
	crash_abort(message);
}
