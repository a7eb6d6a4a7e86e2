/* SPDX-License-Identifier: Apache-2.0
 *
 * error: the convention for `int` results. 0 is success. A negative result is -errno, a local
 * failure: forward it with err_pass(). A positive result is an outcome from the module's own enum,
 * which the caller handles and never forwards. With slow checks, err_new() and err_pass() record a
 * trace for err_chain(); otherwise they are the bare value.
 */
#pragma once

#include <errno.h>
#include <stdbool.h>

/* A stored file has a newer format version than this release reads. */
enum { FORMAT_ENEWER = EMEDIUMTYPE };

/* The file system is out of blocks, inodes or quota. */
static inline bool storage_is_full(int r)
{
	return r == -ENOSPC || r == -EDQUOT;
}

static inline bool storage_is_unwritable(int r)
{
	return storage_is_full(r) || r == -EROFS;
}

#if defined(MERIDIAN_SLOW_CHECKS)
int err_trace(int r, const char *file, int line, int is_new); /* returns r */
#define err_new(r)  err_trace((r), __FILE__, __LINE__, 1)
#define err_pass(r) err_trace((r), __FILE__, __LINE__, 0)
#else
#define err_new(r)  (r)
#define err_pass(r) (r)
#endif

/* "file:line -> file:line", newest last, or "". Valid until this thread's next err_new(). */
const char *err_chain(void);

/* The text of -errno, for logs: err_text(-ENOMEM). Never NULL; any thread. */
const char *err_text(int r);
