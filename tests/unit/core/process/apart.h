/* SPDX-License-Identifier: Apache-2.0
 *
 * apart: a test in a process of its own, which may give up what it likes. Its result is 0, or a
 * number of its own that says what was wrong.
 */
#pragma once

#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

static inline int run_apart(int (*fn)(void))
{
	int status = 0;
	pid_t pid = fork();

	assert_return_code(pid, 0);
	if (pid == 0)
		_exit(fn());
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}
