/* SPDX-License-Identifier: Apache-2.0
 *
 * reload_command: `PROGRAM --reload FILE`, which reloads the process that uses FILE. It starts
 * a binary upgrade instead if the executable has changed, or a changed key needs a restart.
 *
 * The running process cannot start its successor: it has dropped root, and its sandbox forbids
 * exec. As ExecReload=, this command runs inside the service with the original privileges.
 */
#pragma once

#include "core/conf/conf.h"
#include "core/process/process.h"

/* Blocks until it is done. A failure is printed, and leaves the old process serving. */
enum process_exit upgrade_or_reload(const struct conf_section *section, const char *path);
/* Identifies the version of the executable file that this process was started from. */
uint64_t upgrade_exe_version(void);
