/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_call: file I/O with a time limit. A system call on a hung disk cannot be cancelled. So a
 * thread that has a limit passes the call to a helper thread, and abandons it at the limit. Until
 * the abandoned call returns, calls in the same directory fail at once, and others wait 200 ms.
 *
 * small_file.h, format_version.h, state_file.h and the file stamps use it. Any thread.
 */
#pragma once

#include <sys/stat.h>

#include "core/base/buf.h"
#include "core/base/error.h"

enum {
	DISK_EHUNG = ETIME,   /* the call was abandoned or refused */
	DISK_LIMIT_MS = 2500, /* a slow disk is within it, and the member does not become stale */
	DISK_POLL_MS = 100,   /* the limit for a check that is repeated anyway */
	DISK_HUNG_MS = 5000,  /* a call without progress for this long is reported */
};

/* The disk is full, read-only, failing or hung, so a later attempt may succeed. */
static inline bool disk_error_is_transient(int r)
{
	return storage_is_unwritable(r) || r == -EIO || r == -ESTALE || r == -DISK_EHUNG;
}

struct disk_op {
	/* It may outlive the caller, so it uses only these fields, which are then copies. */
	int (*fn)(const struct disk_op *op);
	const char *path; /* "": fn() only waits for other calls */
	struct span in;
	struct buf *out; /* appended to; may be NULL */
	uint64_t args[2];
	bool is_write; /* the writes to one path run one at a time, in order */
};
/* Returns the result of fn(). A call from within fn() runs directly. Errors: -DISK_EHUNG, -ENOMEM,
 * -EAGAIN (threads). */
int disk_call(struct disk_op op);
int disk_call_unlimited(struct disk_op op); /* on this thread; it leaves disk_call_hung() alone */
/* For fn(), before the step that makes its change visible. False: the call was abandoned, and must
 * not take that step. Otherwise the caller's limit starts again, up to 180% in all. */
bool disk_call_may_commit(void);
/* Whether this thread's last call failed with -DISK_EHUNG. A file's stamp is then meaningless. */
bool disk_call_hung(void);
/* Sets this thread's limit, and returns the previous one. 0, the default: no limit. */
int64_t disk_call_set_limit(int64_t limit_ms);
/* Whether a call of any thread has stalled for DISK_HUNG_MS. `fn` may be NULL; it gets the
 * directory of each, and must not use the disk. */
bool disk_calls_overdue(void (*fn)(struct span dir, int r, void *arg), void *arg);

struct span disk_dir_of(const char *path); /* a path without a slash is returned whole */

/* ---- system calls, with the limit; each returns 0 or -errno ---- */

int disk_stat(const char *path, struct stat *ret_stat); /* zeroes it after an error */
int disk_mkdir(const char *path, mode_t mode);          /* it may exist */
int disk_unlink(const char *path);
int disk_touch(const char *path);
int disk_sync(const char *path); /* a file or a directory */
/* Appends up to `len` bytes. It does not wait for a pipe. */
int disk_read_at(const char *path, uint64_t offset, size_t len, struct buf *out);
/* Appends the sorted names that do not start with a dot, each with its NUL. */
int disk_list(const char *dir, struct buf *out);
