/* SPDX-License-Identifier: Apache-2.0
 *
 * daemon_check: runs a daemon's --check on an imported configuration that is still in memory. That
 * check covers ranges, names and record data, so no importer repeats it.
 */
#pragma once

#include "ctl/import/import.h"
#include "ctl/lib/command.h"

/* A file that child processes can read. */
struct memory_file {
	int fd; /* or a negative errno */
	char path[32];
};
struct memory_file memory_file_of(struct span text);
void memory_file_close(struct memory_file *file);

/* Appends the lines of --list-findings for STDOUT_FILENO, or the messages for STDERR_FILENO. False:
 * the daemon refuses the file. If it cannot run, this only warns. */
bool daemon_check_run(struct ctl *ctl, const char *daemon, const struct memory_file *file,
		      int stream, struct buf *out);

struct daemon_finding {
	size_t line;
	bool is_warning;
	bool depends_on_host; /* it lacks a file or a user */
	struct span text;
};
/* Consumes the next line of --list-findings, whose text keeps its position. False: there is none.
 */
bool daemon_check_next(struct span *rest, struct daemon_finding *ret_finding);
/* Takes "PATH:LINE[:COLUMN]: " off the text. False: it is not about a line of `file`. */
bool daemon_check_locate(struct daemon_finding *finding, const struct memory_file *file);
