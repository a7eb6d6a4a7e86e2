/* SPDX-License-Identifier: Apache-2.0
 *
 * save_retry: keeps a daemon running on a full or read-only file system. A state file that cannot
 * be saved stays in memory, and a thread retries the write every second. Any thread, except for
 * storage_retries_start() and storage_retries_stop(), which the control thread calls.
 */
#pragma once

#include "core/state/format_version.h"

enum { STORAGE_RETRY_MS = 1000 };

/* False if statvfs() shows that creating the file at `path` would fail for one of those reasons.
 * Its directory need not exist yet. */
bool storage_has_space(const char *path);

/* Until the start, and after the stop, storage_retry_write() does nothing. The stop discards what
 * is pending: after a binary upgrade the files belong to the new process. */
void storage_retries_start(void);
void storage_retries_stop(void);
/* Copies `bytes` and writes them when the file system allows it. */
void storage_retry_write(const struct format *format, const char *path, struct span bytes,
			 mode_t mode);
/* Call it before writing or removing `path`, so that a retry cannot undo that. */
void storage_retry_cancel(const char *path);
