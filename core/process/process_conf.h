/* SPDX-License-Identifier: Apache-2.0
 *
 * process_conf: the `process` section of both daemons.
 */
#pragma once

#include "core/conf/conf.h"

struct process_section {
	const char *user;     /* to become after the sockets are bound; NULL: who we are */
	const char *pid_file; /* NULL: none */
	const char *takeover; /* unix socket by which a successor takes the sockets; NULL: never */
	int sandbox;          /* enum sandbox_mode */
	bool core_dumps;
	bool watch; /* the file, for reloads */
};
extern const struct conf_section process_section;
void process_section_check(struct conf *conf, const struct process_section *process);
