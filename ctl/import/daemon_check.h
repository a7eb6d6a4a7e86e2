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

/* Appends the daemon's messages. False: it refuses the file. If it cannot run, this only warns. */
bool daemon_check_run(struct ctl *ctl, const char *daemon, const struct memory_file *file,
		      struct buf *messages);

struct daemon_finding {
	size_t line;
	bool is_warning;
	struct span text;
};
/* Parses "PATH:LINE[:COLUMN]: text". False: the message is not about a line of `file`. */
bool daemon_check_parse(struct span message, const struct memory_file *file,
			struct daemon_finding *ret_finding);
