/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/crash with real faults, each in a sandboxed child process.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/crash.h"

#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "core/base/obj.h"
#include "core/base/thread.h"
#include "core/log/log_crash.h"
#include "core/process/seccomp.h"

#define FAULTY __attribute__((noinline, no_sanitize("address", "undefined", "thread")))

/* The sanitizer's own signal stacks would hide a missing one. */
const char *asan_options(void) __asm__("__asan_default_options");
const char *asan_options(void)
{
	return "use_sigaltstack=0";
}

static char output[8192];
static void *(*volatile thread_fn)(void *arg);
static char *volatile invalid = (char *)0x18;

static void expect_death(void *(*fn)(void *arg), void (*report)(const struct crash_report *report),
			 int number)
{
	FILE *log = tmpfile();
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		for (int i = 1; i <= SIGSYS; i++) /* cmocka and the sanitizers have handlers */
			signal(i, SIG_DFL);
		dup2(fileno(log), STDERR_FILENO);
		prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
		crash_install(report);
		(void)sandbox_enter(SANDBOX_ENFORCE);
		fn(NULL);
		_exit(0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	rewind(log);
	output[fread(output, 1, sizeof(output) - 1, log)] = '\0';
	fclose(log);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), number);
}

static void expect_one_line_with(const char *text)
{
	if (!strstr(output, text) || strchr(output, '\n') != output + strlen(output) - 1)
		fail_msg("expected one line with %s, found: %s", text, output);
}

FAULTY static void *write_invalid(void *arg)
{
	*invalid = 1;
	return arg;
}

FAULTY static void *call_thread_fn(void *arg)
{
	volatile char frame[1024];

	frame[0] = 0;
	return thread_fn(arg) || frame[0] ? invalid : NULL;
}

FAULTY static void *corrupt_the_stack(void *arg)
{
	char *volatile *frame = __builtin_frame_address(0);

	frame[0] = frame[1] = invalid; /* the saved frame pointer and return address */
	*invalid = 1;
	return arg;
}

static void *run_in_threads(void *arg)
{
	pthread_t threads[4];

	for (size_t i = 0; i < ARRAY_LEN(threads); i++)
		MUST(thread_create("faulty", thread_fn, arg, &threads[i]) == 0);
	pthread_join(threads[0], NULL);
	return NULL;
}

static void *fail_assertion(void *arg)
{
	MUST(arg);
	return arg;
}

static void simultaneous_faults_give_one_report(void **state)
{
	(void)state;
	thread_fn = write_invalid;
	expect_death(run_in_threads, log_crash, SIGSEGV);
	expect_one_line_with("error process.crashed signal=SEGV address=0x18 thread=faulty ");
}

static void stack_overflow_is_reported_in_any_thread(void **state)
{
	(void)state;
	thread_fn = call_thread_fn;
	expect_death(call_thread_fn, log_crash, SIGSEGV);
	expect_one_line_with("backtrace=\"0x");
	expect_death(run_in_threads, log_crash, SIGSEGV);
	expect_one_line_with("thread=faulty");
}

static void null_function_pointer_shows_its_callers(void **state)
{
	(void)state;
	thread_fn = NULL;
	expect_death(call_thread_fn, log_crash, SIGSEGV);
	expect_one_line_with("backtrace=\"0x");
	expect_one_line_with("libcmocka");
}

static void corrupt_stack_is_still_reported(void **state)
{
	(void)state;
	expect_death(corrupt_the_stack, log_crash, SIGSEGV);
	expect_one_line_with("address=0x18");
}

static void failed_assertion_is_part_of_the_report(void **state)
{
	(void)state;
	expect_death(fail_assertion, log_crash, SIGABRT);
	expect_one_line_with("assertion=\"MUST failed: arg at ");
}

static void report_by_faulting(const struct crash_report *report)
{
	(void)report;
	write_invalid(NULL);
}

static void report_by_hanging(const struct crash_report *report)
{
	(void)report;
	poll(NULL, 0, 30000);
	_exit(0);
}

static void failed_report_ends_with_the_first_signal(void **state)
{
	(void)state;
	expect_death(fail_assertion, report_by_faulting, SIGABRT);
	expect_death(write_invalid, report_by_hanging, SIGSEGV);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(simultaneous_faults_give_one_report),
		cmocka_unit_test(stack_overflow_is_reported_in_any_thread),
		cmocka_unit_test(null_function_pointer_shows_its_callers),
		cmocka_unit_test(corrupt_stack_is_still_reported),
		cmocka_unit_test(failed_assertion_is_part_of_the_report),
		cmocka_unit_test(failed_report_ends_with_the_first_signal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
