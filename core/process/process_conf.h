/* SPDX-License-Identifier: Apache-2.0
 *
 * process_conf: the `process` section of both daemons.
 */
#pragma once

#include "core/conf/conf.h"

struct process_section {
	const char *user;           /* to switch to after binding the sockets; NULL: unchanged */
	const char *pid_file;       /* NULL: none */
	const char *upgrade_socket; /* the Unix socket for binary upgrades; NULL: none */
	int sandbox;                /* enum sandbox_mode */
	bool core_dumps;
	bool watch; /* reloads when the file changes */
};
extern const struct conf_section process_section;
void process_section_check(struct conf *conf, const struct process_section *process);
