/* SPDX-License-Identifier: Apache-2.0
 *
 * log_fd_write: appends log lines to a file, standard error, a pipe or a terminal. A write waits
 * for a slow reader for at most timeout_ms, and later writes do not wait until the reader resumes.
 * A write to a regular file has no timeout. One thread at a time.
 */
#pragma once

#include "core/base/span.h"

struct log_file {
	int fd;                    /* owned, except standard error; -1: none */
	const char *deferred_path; /* borrowed; each write tries to open it; NULL: it is open */
	int64_t timeout_ms;
	bool is_regular;
	bool is_cut;    /* the last line was written only in part */
	bool timed_out; /* the last wait timed out */
};

/* A NULL path selects standard error. Creates a missing file. Errors: -errno; -ENXIO for a pipe
 * without a reader. */
int log_file_open(const char *path, int64_t timeout_ms, struct log_file *ret_file);
/* For a file that cannot be opened yet, because its disk is full or read-only. */
struct log_file log_file_deferred(const char *path, int64_t timeout_ms);
void log_file_close(struct log_file *file);
/* `lines` are complete lines with newlines. On return it holds the unwritten rest, which may start
 * in mid-line. Errors: -errno; -EAGAIN on a timeout. */
int log_file_write(struct log_file *file, struct span *lines);
