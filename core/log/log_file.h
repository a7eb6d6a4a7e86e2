/* SPDX-License-Identifier: Apache-2.0
 *
 * log_file: what log lines are appended to: a file, or what stands in the place of one: standard
 * error, a pipe, a terminal. Whoever reads a pipe may be slow or asleep: who writes waits for it no
 * longer than it has said, and then no more until it reads again. For a disk there is no such
 * choice: a write returns when the kernel has taken it. One thread at a time.
 */
#pragma once

#include "core/base/span.h"

struct log_file {
	int fd;                    /* owned, except standard error; -1: none */
	const char *deferred_path; /* borrowed; each write tries to open it; NULL: it is open */
	int64_t patience_ms;
	bool is_plain; /* a file on a disk */
	bool is_cut;   /* its last line is not whole */
	bool given_up; /* it was waited for in vain */
};

/* `path`: NULL: standard error. The file is made if there is none. Errors: -errno; -ENXIO: a pipe
 * that nobody reads. */
int log_file_open(const char *path, int64_t patience_ms, struct log_file *ret_file);
/* For a file that cannot be opened yet, because its disk is full or read-only. */
struct log_file log_file_deferred(const char *path, int64_t patience_ms);
void log_file_close(struct log_file *file);
/* Whole lines, each with its newline. `lines` is left with those that are lost, the first of them
 * perhaps in part. Errors: -errno; -EAGAIN: nobody reads. */
int log_file_write(struct log_file *file, struct span *lines);
