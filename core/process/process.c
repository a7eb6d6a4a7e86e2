/* SPDX-License-Identifier: Apache-2.0
 *
 * process: handles signals through a signalfd, so no handler interrupts other code. It also
 * writes the PID file, sets the file and worker limits, and orders the steps of confinement.
 */
#include "core/process/process.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>

#include "core/base/cgroup.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/conf/common_conf.h"
#include "core/conf/conf_layers.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "core/process/privileges.h"
#include "core/process/seccomp.h"
#include "core/state/state_file.h"

enum { PID_FILE_MODE = 0644 };

enum { METRIC_REFUSED_CALLS, N_METRICS };
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_REFUSED_CALLS] = { "meridian_process_refused_calls_total", METRIC_COUNTER,
				   "Counts system calls that the seccomp sandbox blocked. The log "
				   "event process.refused names each call." },
};

#define PROCESS_KIND OBJ_KIND('p', 'r', 'o', 'c')

struct process {
	uint32_t kind;
	struct loop *loop;
	struct process_handlers handlers;
	struct metric_block *metrics;
	struct loop_io io;
	struct loop_io refused; /* the sandbox's descriptor, once it exists */
	int fd;                 /* signalfd */
	bool stop_requested;
	char *pid_file; /* owned; NULL: none written */
};

/* ---- signals ---- */

static void process_on_signal(struct process *process, uint32_t signal)
{
	void *arg = process->handlers.arg;
	bool at_once = process->stop_requested;

	LOG_INFO("process.signal", kv_str("signal", sigabbrev_np((int)signal)));
	switch (signal) {
	case SIGTERM:
	case SIGINT:
	case SIGQUIT:
		process->stop_requested = true;
		process->handlers.on_stop(arg, at_once);
		return;
	case SIGHUP:
		process->handlers.on_reload(arg);
		return;
	case SIGUSR1:
		process->handlers.on_reopen(arg);
		return;
	case SIGUSR2:
		LOG_INFO("process.no-upgrade",
			 kv_str("advice",
				"to upgrade, start the new binary with the same configuration; it "
				"takes over the sockets through process.upgrade_socket"));
		return;
	default:
		UNREACHABLE();
	}
}

/* Reads one signal per iteration, as a handler may free the process. The fd stays readable. */
static void on_signalfd(void *arg)
{
	struct process *process = OBJ_CAST(struct process, arg, PROCESS_KIND);
	struct signalfd_siginfo info;

	if (read(process->fd, &info, sizeof(info)) == (ssize_t)sizeof(info))
		process_on_signal(process, info.ssi_signo);
}

/* ---- blocked system calls ---- */

/* Each call is logged once, but always counted: a library may retry it on every request. */
static void on_refused_call(void *arg, const struct sandbox_refusal *refusal)
{
	struct process *process = arg;

	metric_add(process->metrics, METRIC_REFUSED_CALLS, refusal->times);
	if (refusal->is_first)
		LOG_ERROR("process.refused", kv_str("call", refusal->call),
			  kv_str("advice", "treat this as a compromise or a bug; `process.sandbox: "
					   "log` only logs such calls"));
}

static void on_sandbox_readable(void *arg)
{
	sandbox_read_refused(on_refused_call, OBJ_CAST(struct process, arg, PROCESS_KIND));
}

/* ---- setup and teardown ---- */

static void process_drop(struct process **process)
{
	process_free(*process);
}

int process_new(struct loop *loop, const struct process_handlers *handlers,
		struct process **ret_process)
{
	CLEANUP(process_drop) struct process *process = OBJ_NEW(struct process, PROCESS_KIND);
	sigset_t signals;

	if (!process)
		return err_new(-ENOMEM);
	MUST(handlers->on_stop && handlers->on_reload && handlers->on_reopen);
	process->loop = loop;
	process->handlers = *handlers;
	process->fd = -1;
	int r = metric_block_new(metric_defs, N_METRICS, NULL, &process->metrics);
	if (r < 0)
		return err_pass(r);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	sigaddset(&signals, SIGUSR1);
	sigaddset(&signals, SIGQUIT);
	sigaddset(&signals, SIGUSR2);
	process->fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
	if (process->fd < 0)
		return err_new(-errno);
	loop_io_init(&process->io, loop, process->fd, on_signalfd, NULL, process);
	r = loop_io_want(&process->io, true, false);
	if (r < 0)
		return err_pass(r);
	/* Later threads inherit the mask. It is never restored, so that a late signal cannot change
	 * the exit status. */
	MUST(pthread_sigmask(SIG_BLOCK, &signals, NULL) == 0);
	MUST(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
	MUST(signal(SIGXFSZ, SIG_IGN) != SIG_ERR); /* a write past ulimit -f fails instead */
	state_files_start();
	*ret_process = TAKE(process);
	return 0;
}

/* Removes the file only if it has this PID, because a successor may have replaced it. */
static void pid_file_remove(const char *path)
{
	char expected[PID_TEXT_BYTES], found[PID_TEXT_BYTES];
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	int len = snprintf(expected, sizeof(expected), "%d\n", (int)getpid());
	ssize_t n = fd < 0 ? -1 : read(fd, found, sizeof(found));

	if (n == len && memcmp(expected, found, (size_t)len) == 0)
		(void)unlink(path); /* may fail after root is dropped */
}

void process_free(struct process *process)
{
	if (!process)
		return;
	if (sandbox_fd() >= 0) /* reports calls blocked during shutdown */
		on_sandbox_readable(process);
	loop_io_stop(&process->refused);
	loop_io_stop(&process->io);
	fd_drop(&process->fd);
	metric_block_free(process->metrics);
	state_files_stop();
	if (process->pid_file)
		pid_file_remove(process->pid_file);
	free(process->pid_file);
	OBJ_FREE(process);
}

/* ---- open file limit and PID file ---- */

uint64_t process_raise_fd_limit(void)
{
	struct rlimit limit;

	MUST(getrlimit(RLIMIT_NOFILE, &limit) == 0);
	rlim_t before = limit.rlim_cur;
	limit.rlim_cur = limit.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &limit) < 0)
		return before;
	return limit.rlim_cur;
}

/* A stale file names the wrong process, and removing it may free the space for the new one. */
static int pid_file_write(const char *path)
{
	char text[PID_TEXT_BYTES];
	struct span pid =
		span_of(text, (size_t)snprintf(text, sizeof(text), "%d\n", (int)getpid()));
	int r = small_file_write_nosync(path, pid, PID_FILE_MODE);

	if (storage_is_unwritable(r) && unlink(path) == 0)
		r = small_file_write_nosync(path, pid, PID_FILE_MODE);
	if (!storage_is_unwritable(r))
		return err_pass(r);
	LOG_WARN("process.pid_file", kv_str("file", path), kv_err(r));
	state_file_retry(&(struct state_file){ .format = &format_plain, .mode = PID_FILE_MODE },
			 path, pid);
	return 0;
}

int process_pid_file(struct process *process, const char *path)
{
	if (!path)
		return 0;
	CLEANUP(free_drop) char *copy = strdup(path);
	int r = copy ? pid_file_write(path) : err_new(-ENOMEM);
	if (r < 0)
		return err_pass(r);
	free(process->pid_file);
	process->pid_file = TAKE(copy);
	return 0;
}

/* ---- sockets, confinement and workers ---- */

int process_sockets(const struct process_section *section, struct sock_registry **ret_socks,
		    struct sock_successor **ret_successor)
{
	struct process_user user;
	int r = find_process_user(section, &user);

	if (r == 0)
		r = sock_registry_new(ret_socks);
	if (r < 0)
		return err_pass(r);
	sock_set_owner(*ret_socks, user.uid);
	if (section->upgrade_socket)
		r = sock_inherit(*ret_socks, section->upgrade_socket, ret_successor);
	if (r < 0)
		LOG_ERROR("takeover.failed", kv_str("path", section->upgrade_socket), kv_err(r));
	return err_pass(r < 0 ? r : sock_activation_adopt(*ret_socks));
}

/* A missing filter is not fatal, because some containers do not support seccomp. */
static int sandbox_start(struct process *process, const struct process_section *section)
{
	int r = sandbox_enter((enum sandbox_mode)section->sandbox);

	if (r < 0)
		LOG_WARN("process.no_sandbox", kv_err(r),
			 kv_str("advice",
				"use a kernel with seccomp, or set `process.sandbox: off`"));
	if (sandbox_fd() < 0)
		return 0;
	loop_io_init(&process->refused, process->loop, sandbox_fd(), on_sandbox_readable, NULL,
		     process);
	return err_pass(loop_io_want(&process->refused, true, false));
}

int process_confine(struct process *process, const struct process_section *section,
		    const struct conf *conf)
{
	int r = process_pid_file(process, section->pid_file);

	if (r < 0) {
		LOG_ERROR("process.pid_file", kv_str("file", section->pid_file), kv_err(r));
		return err_pass(r);
	}
	r = become_process_user(section, conf_is_generated(conf));
	if (r < 0)
		return err_pass(r);
	conf_each_path(conf, warn_if_unreadable);
	conf_each_layer(conf, warn_if_unreadable);
	privileges_set_core_dumps(section->core_dumps);
	return err_pass(sandbox_start(process, section));
}

size_t process_n_workers(uint32_t configured, size_t n_slots)
{
	size_t n = configured ? configured : cgroup_cpu_count();

	if (n < n_slots)
		LOG_WARN("process.workers_kept", kv_uint("wanted", n), kv_uint("workers", n_slots),
			 kv_str("advice", "stop and start the process to use fewer workers"));
	return MAX(n, n_slots);
}
