/* SPDX-License-Identifier: Apache-2.0
 *
 * systemd_notify: reports readiness and state to the supervisor, by sd_notify and --ready-fd. It
 * speaks the datagram protocol directly, to avoid linking libsystemd for one call.
 */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/process/process.h"

/* NOTIFY_SOCKET is a path, or an abstract name with '@' for its NUL. False: neither. */
static bool notify_addr(const char *name, struct sockaddr_un *ret_addr, socklen_t *ret_len)
{
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	size_t len = strlen(name);

	if ((name[0] != '/' && name[0] != '@') || len < 2 || len >= sizeof(addr.sun_path))
		return false;
	memcpy(addr.sun_path, name, len);
	if (name[0] == '@')
		addr.sun_path[0] = 0;
	*ret_addr = addr;
	*ret_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
	return true;
}

void process_notify(const char *state)
{
	const char *name = getenv("NOTIFY_SOCKET");
	struct sockaddr_un addr;
	socklen_t len;

	if (!name || !*name)
		return;
	if (!notify_addr(name, &addr, &len)) {
		LOG_WARN("process.notify_failed", kv_str("socket", name),
			 kv_str("error", "NOTIFY_SOCKET must be an absolute path or start with @"));
		return;
	}
	CLEANUP(fd_drop) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || sendto(fd, state, strlen(state), MSG_NOSIGNAL | MSG_DONTWAIT,
			     (const struct sockaddr *)&addr, len) < 0)
		LOG_WARN("process.notify_failed", kv_str("socket", name), kv_err(-errno));
}

void process_finish_upgrade(struct sock_successor *successor)
{
	char state[PID_TEXT_BYTES];

	if (!successor)
		return;
	snprintf(state, sizeof(state), "MAINPID=%d", (int)getpid());
	process_notify(state);
	sock_successor_ready(successor);
}

void process_ready(int ready_fd)
{
	static const char line[] = "ready\n";
	char state[64];

	snprintf(state, sizeof(state), "READY=1\nMAINPID=%d", (int)getpid());
	process_notify(state);
	if (ready_fd < 0)
		return;
	if (write(ready_fd, line, sizeof(line) - 1) < 0)
		LOG_WARN("process.ready_fd_failed", kv_err(-errno));
	close(ready_fd);
}
