/* SPDX-License-Identifier: Apache-2.0
 *
 * process_conf: the keys of the `process` section, and their checks.
 */
#include "core/process/process_conf.h"

#include "core/base/error.h"
#include "core/conf/path_warnings.h"
#include "core/process/privileges.h"
#include "core/process/seccomp.h"

static const struct conf_choice sandboxes[] = {
	{ "enforce", SANDBOX_ENFORCE }, { "log", SANDBOX_LOG }, { "off", SANDBOX_OFF }, { NULL, 0 }
};

/* clang-format off */
static const struct conf_key process_keys[] = {
	CONF_STRING(struct process_section, user, CONF_OPTIONAL, CONF_NO_INITIAL, "The user to drop privileges to after binding the sockets. This user must be able to read `cluster.identity` and every file that a reload reads, such as TLS keys."),
	CONF_PATH  (struct process_section, pid_file, CONF_OPTIONAL, CONF_NO_INITIAL, "The file that the process ID is written to."),
	CONF_PATH  (struct process_section, upgrade_socket, CONF_OPTIONAL, CONF_NO_INITIAL, "The Unix socket for zero-downtime binary upgrades. A new process receives the listening sockets through it, and the old process then shuts down gracefully."),
	CONF_BOOL  (struct process_section, watch, "no", "Reloads automatically when the configuration file, an included file or a zone file has changed and then stayed unchanged for 1 second."),
	CONF_CHOICE(struct process_section, sandbox, sandboxes, "enforce", "The seccomp filter for system calls that the program does not need. `enforce` refuses, counts and logs them. `log` allows them, and the kernel logs them."),
	CONF_BOOL  (struct process_section, core_dumps, "no", "Allows core dumps, and debuggers of the same user. Both expose the private keys in memory, so use it only for debugging."),
	CONF_END
};
const struct conf_section process_section = {
	.name = "process", .struct_size = sizeof(struct process_section), .keys = process_keys,
	.help = "The user, PID file, binary upgrades and sandbox of the process.",
};
/* clang-format on */

void process_section_check(struct conf *conf, const struct process_section *process)
{
	enum { MAX_PATH_BYTES = sizeof(((struct sockaddr_un *)0)->sun_path) - 1 };
	struct process_user user;

	if (process->upgrade_socket && strlen(process->upgrade_socket) > MAX_PATH_BYTES)
		conf_error(conf, &process->upgrade_socket,
			   "longer than %d bytes, the limit for the path of a Unix socket: %s",
			   MAX_PATH_BYTES, process->upgrade_socket);
	path_output_warn(conf, &process->pid_file, "pid_file");
	path_output_warn(conf, &process->upgrade_socket, "upgrade_socket");
	if (process->user && privileges_user_find(process->user, &user) == -ENOENT)
		conf_warn_host(conf, &process->user,
			       "cannot start as user \"%s\", which does not exist", process->user);
}
