/* SPDX-License-Identifier: Apache-2.0
 *
 * process: a daemon's signals, privileges and PID file.
 *
 *     SIGTERM, SIGINT, SIGQUIT   drain, then stop (a second one stops at once)
 *     SIGHUP                     reload the configuration
 *     SIGUSR1                    reopen logs
 *     SIGUSR2                    only log how to upgrade
 *
 * Main thread only.
 */
#pragma once

#include "core/event/loop.h"
#include "core/listen/sock.h"
#include "core/process/process_conf.h"

enum { PID_TEXT_BYTES = 32 };

enum process_exit {
	PROCESS_EXIT_OK = 0,
	PROCESS_EXIT_FAILED = 1,
	PROCESS_EXIT_USAGE = 64,   /* EX_USAGE */
	PROCESS_EXIT_BUSY = 75,    /* EX_TEMPFAIL: a port is in use */
	PROCESS_EXIT_CONFIG = 78,  /* EX_CONFIG */
	PROCESS_EXIT_RESTART = 79, /* the supervisor must start a new process */
};

struct process_handlers {
	void (*on_stop)(void *arg, bool at_once);
	void (*on_reload)(void *arg);
	void (*on_reopen)(void *arg);
	void *arg;
};

struct process;
struct process_section; /* core/process/process_conf.h */
struct conf;            /* core/conf/conf.h */

/* Call it before any other thread starts. Blocks the signals and reads them from a signalfd in this
 * loop, and ignores SIGPIPE. `handlers` is copied. */
int process_new(struct loop *loop, const struct process_handlers *handlers,
		struct process **ret_process);
void process_free(struct process *process); /* NULL is fine */

/* Raises the soft limit on open files to the hard limit, and returns it. */
uint64_t process_raise_fd_limit(void);
/* The number of workers: as configured, or one per usable CPU. It is at least the number of
 * inherited socket slots, because closing a socket would lose the clients queued on it. */
size_t process_n_workers(uint32_t configured, size_t n_slots);
/* Writes the PID file atomically; process_free() removes it. NULL: no file. */
int process_pid_file(struct process *process, const char *path);
/* Creates the registry of listening sockets. If a process answers at process.upgrade_socket, its
 * sockets are inherited and *ret_successor is set to the connection. Failures are logged. */
int process_sockets(const struct process_section *section, struct sock_registry **ret_socks,
		    struct sock_successor **ret_successor);
/* Call it once everything that needs root is open. Writes the PID file, switches to process.user,
 * restricts core dumps and enters the seccomp sandbox, all irreversibly. Blocked system calls are
 * then logged and counted. It logs failures, and each file in `conf` that a reload could no longer
 * read. */
int process_confine(struct process *process, const struct process_section *section,
		    const struct conf *conf);
