/* SPDX-License-Identifier: Apache-2.0
 *
 * upgrade: `PROGRAM --reload FILE`: brings the process that serves FILE up to what is on the disk.
 * A reload where that will do; a successor where the program is another, or a key needs a restart.
 *
 * The one that serves cannot start it: it has given up root, and its sandbox allows no exec. As
 * ExecReload= this runs inside the service, with all that the first process had at its start.
 */
#pragma once

#include "core/conf/conf.h"
#include "core/process/process.h"

/* Returns when it is done. What goes wrong is printed, and leaves the old process serving. */
enum process_exit renew(const struct conf_section *section, const char *path);
/* Of the file that this process was started from. */
uint64_t renew_program_stamp(void);
