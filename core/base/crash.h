/* SPDX-License-Identifier: Apache-2.0
 *
 * crash: reports a fatal signal or a failed assertion, once per process. The process then dies by
 * that signal, after at most 3 s even if the report blocks. Any thread.
 */
#pragma once

#include <signal.h>

enum { CRASH_STACK_BYTES = 64 * 1024, CRASH_THREAD_NAME_BYTES = 16 };

struct crash_report {
	const char *signal;    /* "SEGV" */
	const char *address;   /* of the fault; NULL: a process sent the signal */
	const char *assertion; /* NULL: none failed */
	const char *thread, *build_id;
	/* Innermost frame first, for addr2line: "0x1a2b" in the program, "libc.so.6+0x1a2b". */
	const char *backtrace;
};

/* Installs the signal handlers. `report` must be async-signal-safe. Call it once, on the main
 * thread. */
void crash_install(void (*report)(const struct crash_report *report));
/* Makes CRASH_STACK_BYTES at `memory` this thread's alternate signal stack, unless it has one from
 * a sanitizer. Returns the previous setting. */
stack_t crash_use_stack(void *memory);
/* SIGABRT from another process, such as a watchdog, will report this thread. 0: none. */
void crash_set_stuck_thread(pid_t tid);
/* The handler, for another handler that finds its signal to be fatal. */
void crash_on_signal(int number, siginfo_t *info, void *context);
/* Aborts. Without crash_install(), the assertion and the backtrace go to standard error. */
_Noreturn void crash_abort(const char *assertion);
