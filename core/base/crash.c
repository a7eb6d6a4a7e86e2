/* SPDX-License-Identifier: Apache-2.0
 *
 * crash: the handler neither allocates nor locks, because the heap may be corrupt and the thread
 * may hold any lock. It makes only system calls that the seccomp sandbox allows.
 */
#include "core/base/crash.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <link.h>
#include <poll.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/base/signal_text.h"

enum { MAX_FRAMES = 64, BACKTRACE_BYTES = 1024, FRAME_BYTES = 96, BUILD_ID_BYTES = 65 };
enum { DEADLINE_S = 3, STUCK_THREAD_WAIT_MS = 1000, EXIT_BY_SIGNAL = 128 };

/* Global, because a signal handler takes no context argument. */
static struct {
	void (*report)(const struct crash_report *report);
	struct sigaction previous[NSIG];
	char build_id[BUILD_ID_BYTES];
	_Atomic pid_t stuck_tid;
	_Atomic pid_t reporter_tid; /* the first thread to crash, which owns what follows */
	_Atomic int number;
	atomic_bool is_unwinding;
	sigjmp_buf unwind_failed;
	void *frames[MAX_FRAMES + 1]; /* ends with NULL */
} the_crash;

static _Thread_local const char *volatile failed_assertion;

static void unblock_signal(int number)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, number);
	pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

/* ---- the backtrace ---- */

/* NOLINTBEGIN(performance-no-int-to-ptr): registers and ELF headers hold addresses as integers */

static char *program_counter(const mcontext_t *registers)
{
#if defined(__x86_64__)
	return (char *)registers->gregs[REG_RIP];
#else
	return (char *)registers->pc;
#endif
}

/* The target of an invalid function pointer has no unwind table, so unwinding starts at the call.
 */
static void rewind_to_caller(mcontext_t *registers)
{
#if defined(__x86_64__)
	registers->gregs[REG_RIP] = *(greg_t *)registers->gregs[REG_RSP] - 1;
	registers->gregs[REG_RSP] += (greg_t)sizeof(greg_t);
#else
	registers->pc = registers->regs[30] - 4;
#endif
}

static struct span elf_segment(const struct dl_phdr_info *object, size_t i)
{
	return span_of((const void *)(object->dlpi_addr + object->dlpi_phdr[i].p_vaddr),
		       object->dlpi_phdr[i].p_memsz);
}

/* NOLINTEND(performance-no-int-to-ptr) */

static void backtrace_add_frame(struct signal_text *text, void *address)
{
	struct dl_find_object found; /* unlike dladdr(), this lookup takes no lock */
	const struct link_map *object =
		_dl_find_object(address, &found) == 0 ? found.dlfo_link_map : NULL;
	const char *name = object ? basename(object->l_name) : "unknown";

	if (text->len + FRAME_BYTES > text->max_bytes)
		return;
	signal_text_str(text, text->len ? " " : "");
	signal_text_str(text, name);
	signal_text_number(text, name[0] ? "+0x" : "0x",
			   (uintptr_t)address - (object ? object->l_addr : 0), 16, 1);
}

/* A return address may belong to the next source line. The byte before it is in the call. */
static void backtrace_add_callers(struct signal_text *text, void *const *frames)
{
	for (; *frames; frames++)
		backtrace_add_frame(text, (char *)*frames - 1);
}

/* A corrupt stack can make the unwinder fault. The frames found until then are kept. */
static void unwind_guarded(const siginfo_t *info, mcontext_t *registers)
{
	if (sigsetjmp(the_crash.unwind_failed, 1) == 0) {
		the_crash.is_unwinding = true;
		unblock_signal(SIGSEGV);
		unblock_signal(SIGBUS);
		if (info->si_signo == SIGSEGV && info->si_addr == program_counter(registers))
			rewind_to_caller(registers);
		(void)backtrace(the_crash.frames, MAX_FRAMES);
	}
	the_crash.is_unwinding = false;
}

static void backtrace_of_signal(const siginfo_t *info, mcontext_t *registers,
				struct signal_text *text)
{
	const mcontext_t before = *registers;
	void *const *frame = the_crash.frames;

	unwind_guarded(info, registers);
	char *innermost = program_counter(registers);
	*registers = before;
	backtrace_add_frame(text, innermost);
	while (*frame && *frame != innermost) /* the handler's own frames */
		frame++;
	backtrace_add_callers(text, *frame ? frame + 1 : the_crash.frames);
}

/* ---- the handler ---- */

/* Returns only in PID 1 of a container, which cannot kill itself with a signal. */
static void raise_fatal_signal(void)
{
	(void)signal(the_crash.number, SIG_DFL);
	unblock_signal(the_crash.number);
	(void)raise(the_crash.number);
}

static _Noreturn void end_crashed_process(int unused)
{
	(void)unused;
	raise_fatal_signal();
	_exit(EXIT_BY_SIGNAL + the_crash.number);
}

/* Returns only for the first fatal signal of the process. */
static void become_reporter(int number)
{
	const struct sigaction deadline = { .sa_handler = end_crashed_process };
	pid_t first = 0;

	if (atomic_compare_exchange_strong(&the_crash.reporter_tid, &first, gettid())) {
		the_crash.number = number;
		(void)sigaction(SIGALRM, &deadline, NULL);
		unblock_signal(SIGALRM);
		alarm(DEADLINE_S);
		return;
	}
	while (first != gettid())
		pause();
	if (the_crash.is_unwinding)
		siglongjmp(the_crash.unwind_failed, 1);
	end_crashed_process(number);
}

static void report_fatal_signal(const siginfo_t *info, ucontext_t *context)
{
	char frames[BACKTRACE_BYTES], address[FRAME_BYTES], thread[CRASH_THREAD_NAME_BYTES] = "";
	struct signal_text text = signal_text_in(frames, sizeof(frames));

	backtrace_of_signal(info, &context->uc_mcontext, &text);
	text = signal_text_in(address, sizeof(address));
	signal_text_number(&text, "0x", (uintptr_t)info->si_addr, 16, 1);
	(void)prctl(PR_GET_NAME, thread, 0, 0, 0);
	the_crash.report(&(struct crash_report){ .signal = sigabbrev_np(info->si_signo),
						 .address = info->si_code > 0 ? address : NULL,
						 .assertion = failed_assertion,
						 .thread = thread,
						 .build_id = the_crash.build_id,
						 .backtrace = frames });
}

void crash_on_signal(int number, siginfo_t *info, void *context)
{
	const struct sigaction *previous = &the_crash.previous[number];
	pid_t stuck = the_crash.stuck_tid;

	/* A thread that is stuck in the kernel runs no handler, and then this one reports. */
	if (number == SIGABRT && info->si_pid != getpid() && stuck && stuck != gettid() &&
	    tgkill(getpid(), stuck, SIGABRT) == 0)
		(void)poll(NULL, 0, STUCK_THREAD_WAIT_MS);
	become_reporter(number);
	if (the_crash.report)
		report_fatal_signal(info, context);
	if (previous->sa_flags & SA_SIGINFO) { /* a sanitizer, whose report may take longer */
		alarm(0);
		previous->sa_sigaction(number, info, context);
	}
	raise_fatal_signal();
	/* PID 1 returns to repeat a memory fault, which kills it and can dump core. */
	if (info->si_code <= 0 || (number != SIGSEGV && number != SIGBUS))
		end_crashed_process(number);
}

void crash_set_stuck_thread(pid_t tid)
{
	the_crash.stuck_tid = tid;
}

void crash_abort(const char *assertion)
{
	failed_assertion = assertion;
	if (!the_crash.report) {
		char lines[2 * BACKTRACE_BYTES];
		struct signal_text text = signal_text_in(lines, sizeof(lines));
		void *frames[MAX_FRAMES + 1] = { NULL };

		signal_text_str(&text, assertion);
		signal_text_str(&text, "\nbacktrace:");
		(void)backtrace(frames, MAX_FRAMES);
		backtrace_add_callers(&text, frames);
		signal_text_str(&text, "\n");
		(void)!write(STDERR_FILENO, text.at, text.len);
	}
	abort();
}

/* ---- setup ---- */

static struct span build_id_in(struct span notes)
{
	ElfW(Nhdr) note;

	while (notes.len >= sizeof(note)) {
		memcpy(&note, notes.at, sizeof(note));
		notes = span_from(notes, sizeof(note) + ((note.n_namesz + 3) & ~3U));
		if (note.n_type == NT_GNU_BUILD_ID)
			return span_first(notes, note.n_descsz);
		notes = span_from(notes, (note.n_descsz + 3) & ~3U);
	}
	return SPAN_NONE;
}

static int read_build_id(struct dl_phdr_info *object, size_t size, void *arg)
{
	struct span id = SPAN_NONE;

	(void)size;
	for (size_t i = 0; !id.len && i < object->dlpi_phnum; i++) {
		if (object->dlpi_phdr[i].p_type == PT_NOTE)
			id = build_id_in(elf_segment(object, i));
	}
	for (size_t i = 0; i < id.len; i++)
		signal_text_number(arg, "", id.at[i], 16, 2);
	return 1; /* the first object is the program */
}

stack_t crash_use_stack(void *memory)
{
	stack_t before = { .ss_flags = SS_DISABLE };

	if (sigaltstack(NULL, &before) == 0 && before.ss_flags & SS_DISABLE)
		(void)sigaltstack(&(stack_t){ .ss_sp = memory, .ss_size = CRASH_STACK_BYTES },
				  NULL);
	return before;
}

void crash_install(void (*report)(const struct crash_report *report))
{
	static const int fatal[] = { SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP, SIGSYS };
	static char main_stack[CRASH_STACK_BYTES];
	struct signal_text build_id = signal_text_in(the_crash.build_id, BUILD_ID_BYTES);
	struct sigaction action = { .sa_sigaction = crash_on_signal,
				    .sa_flags = SA_SIGINFO | SA_ONSTACK };
	void *frame;

	MUST(!the_crash.report);
	(void)backtrace(&frame, 1); /* the first call loads libgcc, which allocates */
	dl_iterate_phdr(read_build_id, &build_id);
	(void)crash_use_stack(main_stack);
	the_crash.report = report;
	sigemptyset(&action.sa_mask);
	sigaddset(&action.sa_mask, SIGPIPE);
	sigaddset(&action.sa_mask, SIGXFSZ);
	for (size_t i = 0; i < ARRAY_LEN(fatal); i++)
		MUST(sigaction(fatal[i], &action, &the_crash.previous[fatal[i]]) == 0);
}
