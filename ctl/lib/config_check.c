/* SPDX-License-Identifier: Apache-2.0
 *
 * config_check: see the header. So meridianctl links neither daemon, and cannot differ from them.
 */
#include "ctl/lib/config_check.h"

#include <fcntl.h>
#include <libgen.h>
#include <spawn.h>
#include <sys/wait.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"

static int start(const char *program, const char *path, int err_fd, pid_t *ret_pid)
{
	CLEANUP(free_drop) char *own = realpath("/proc/self/exe", NULL);
	char beside[SMALL_FILE_PATH_MAX];
	posix_spawn_file_actions_t actions;

	if (own && small_file_path(dirname(own), program, beside) == 0 && access(beside, X_OK) == 0)
		program = beside;
	const union {
		const char *given[5];
		char *taken[5]; /* posix_spawnp() does not write to it */
	} words = { { program, "--check", "--", path, NULL } };
	posix_spawn_file_actions_init(&actions);
	int r = -posix_spawn_file_actions_adddup2(&actions, err_fd, STDERR_FILENO);
	if (r == 0)
		r = -posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null",
						      O_WRONLY, 0);
	if (r == 0)
		r = -posix_spawnp(ret_pid, program, &actions, NULL, words.taken, environ);
	posix_spawn_file_actions_destroy(&actions);
	return r < 0 ? err_new(r) : 0;
}

int config_check(const char *program, const char *path, struct buf *said)
{
	char piece[4096];
	int ends[2], status;
	pid_t pid = 0;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return err_new(-errno);
	int r = start(program, path, ends[1], &pid);
	close(ends[1]);
	for (ssize_t n; (n = read(ends[0], piece, sizeof(piece))) > 0;)
		buf_add(said, span_of(piece, (size_t)n));
	close(ends[0]);
	if (r < 0)
		return err_pass(r);
	return waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status)
								    : EXIT_FAILURE;
}
