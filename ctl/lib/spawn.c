/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/lib/spawn.h"

#include <fcntl.h>
#include <libgen.h>
#include <spawn.h>
#include <sys/wait.h>

#include "core/base/error.h"
#include "core/base/obj.h"

const char *sibling_program(const char *name, char path[SMALL_FILE_PATH_MAX])
{
	CLEANUP(free_drop) char *self = realpath("/proc/self/exe", NULL);

	if (self && small_file_path(dirname(self), name, path) == 0 && access(path, X_OK) == 0)
		return path;
	return name;
}

/* The program's descriptor `stream` becomes `fd`, unless that is -1. */
static int start_program(const union program_words *words, int stream, int fd, pid_t *ret_pid)
{
	const int discarded = stream == STDOUT_FILENO ? STDERR_FILENO : STDOUT_FILENO;
	posix_spawn_file_actions_t actions;

	posix_spawn_file_actions_init(&actions);
	int r = -posix_spawn_file_actions_addopen(&actions, discarded, "/dev/null", O_WRONLY, 0);
	if (r == 0 && fd >= 0)
		r = -posix_spawn_file_actions_adddup2(&actions, fd, stream);
	if (r == 0)
		r = -posix_spawnp(ret_pid, words->argv[0], &actions, NULL, words->argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	return r < 0 ? err_new(r) : 0;
}

int spawn_and_read(union program_words words, int stream, struct buf *text)
{
	char piece[4096];
	int ends[2] = { -1, -1 }, status;
	pid_t pid = 0;

	if (text && pipe2(ends, O_CLOEXEC) < 0)
		return err_new(-errno);
	int r = start_program(&words, stream, ends[1], &pid);
	if (text) {
		close(ends[1]);
		for (ssize_t n; (n = read(ends[0], piece, sizeof(piece))) > 0;)
			buf_add(text, span_of(piece, (size_t)n));
		close(ends[0]);
	}
	if (r < 0)
		return err_pass(r);
	return waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status)
								    : EXIT_FAILURE;
}

int spawn_and_wait(union program_words words, struct buf *errors)
{
	return spawn_and_read(words, STDERR_FILENO, errors);
}
