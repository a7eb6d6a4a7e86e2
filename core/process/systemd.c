/* SPDX-License-Identifier: Apache-2.0
 *
 * systemd: speaks the sd_notify protocol directly, to avoid linking libsystemd for one
 * call.
 */
#include "core/process/systemd.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "core/base/disk_call.h"
#include "core/base/env.h"
#include "core/base/error.h"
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
	sock_successor_ready(successor, DISK_LIMIT_MS);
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

/* ---- the watchdog ---- */

enum { ROUNDS_PER_TIMEOUT = 4, USEC_PER_MS = 1000 };

static void on_watchdog_round(void *arg)
{
	struct watchdog *watchdog = arg;

	if (!watchdog->is_withheld)
		process_notify("WATCHDOG=1");
	loop_timer_set(&watchdog->timer,
		       mono_add_ms(loop_now(watchdog->loop), watchdog->period_ms));
}

void watchdog_start(struct watchdog *watchdog, struct loop *loop)
{
	uint64_t timeout_ms = env_number("WATCHDOG_USEC") / USEC_PER_MS;
	uint64_t pid = env_number("WATCHDOG_PID");

	if (!timeout_ms || (pid && pid != (uint64_t)getpid()))
		return;
	watchdog->loop = loop;
	watchdog->period_ms =
		(int64_t)MIN(timeout_ms, (uint64_t)INT32_MAX) / ROUNDS_PER_TIMEOUT + 1;
	loop_timer_init(&watchdog->timer, loop, on_watchdog_round, watchdog);
	on_watchdog_round(watchdog);
}

void watchdog_stop(struct watchdog *watchdog)
{
	loop_timer_stop(&watchdog->timer);
}

/* ---- startup ---- */

enum {
	MIN_PROGRESS = CLOCKS_PER_SEC / 50, /* each second; a blocked process uses a little too */
	MAX_STARTUP_S = 900,                /* an endless loop also looks like progress */
};

static void on_startup_second(void *arg)
{
	struct watchdog_startup *startup = arg;
	const clock_t before = startup->cpu_time;

	startup->cpu_time = clock();
	if (startup->elapsed_s && startup->cpu_time - before >= MIN_PROGRESS)
		process_notify("EXTEND_TIMEOUT_USEC=30000000");
	if (startup->elapsed_s++ < MAX_STARTUP_S)
		loop_timer_set(&startup->progress_timer,
			       mono_add_ms(loop_now(startup->thread.loop), MS_PER_S));
}

/* If there is no thread, the watchdog is first fed when the loop runs. */
void watchdog_startup_begin(struct watchdog_startup *startup)
{
	if (!getenv("NOTIFY_SOCKET") ||
	    loop_thread_init(&startup->thread, "startup", NULL, NULL) < 0)
		return;
	watchdog_start(&startup->watchdog, startup->thread.loop);
	loop_timer_init(&startup->progress_timer, startup->thread.loop, on_startup_second, startup);
	on_startup_second(startup);
	(void)loop_thread_start(&startup->thread);
}

void watchdog_startup_end(struct watchdog_startup *startup)
{
	loop_thread_stop(&startup->thread);
	watchdog_stop(&startup->watchdog);
	loop_timer_stop(&startup->progress_timer);
	loop_thread_fini(&startup->thread);
}
