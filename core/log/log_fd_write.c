/* SPDX-License-Identifier: Apache-2.0
 *
 * log_fd_write: standard error is shared with other processes, so it is not made non-blocking.
 * Instead poll(2) shows whether a pipe has a free page, and each write is at most that long, in
 * complete lines if possible. A line that a full disk cut off is terminated before the next one.
 */
#include "core/log/log_fd_write.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/stat.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { FILE_MODE = 0640 };

int log_file_open(const char *path, int64_t timeout_ms, struct log_file *ret_file)
{
	const int flags = O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
	int fd = path ? open(path, flags, FILE_MODE) : STDERR_FILENO;
	struct stat stat;

	if (fd < 0)
		return err_new(-errno);
	bool is_regular = fstat(fd, &stat) == 0 && S_ISREG(stat.st_mode);
	*ret_file =
		(struct log_file){ .fd = fd, .timeout_ms = timeout_ms, .is_regular = is_regular };
	return 0;
}

struct log_file log_file_deferred(const char *path, int64_t timeout_ms)
{
	return (struct log_file){ .fd = -1, .deferred_path = path, .timeout_ms = timeout_ms };
}

void log_file_close(struct log_file *file)
{
	if (file->fd != STDERR_FILENO)
		fd_drop(&file->fd);
	file->fd = -1;
	file->deferred_path = NULL;
}

static bool log_file_wait(struct log_file *file, mono_t deadline)
{
	struct pollfd io = { .fd = file->fd, .events = POLLOUT };
	int64_t ms = mono_diff_ms(deadline, mono_read());

	file->timed_out = poll(&io, 1, (int)MAX(ms, 0)) == 0;
	return !file->timed_out;
}

/* At most PIPE_BUF bytes: the lines that fit, or else a part of the first. */
static struct span pipe_chunk_of(struct span lines)
{
	struct span piece = span_first(lines, PIPE_BUF);
	const uint8_t *end = memrchr(piece.at, '\n', piece.len);

	return end ? span_first(piece, (size_t)(end + 1 - piece.at)) : piece;
}

static int log_file_write_some(struct log_file *file, struct span *rest, mono_t deadline)
{
	if (!file->is_regular && !log_file_wait(file, deadline))
		return err_new(-EAGAIN);
	struct span piece = file->is_regular ? *rest : pipe_chunk_of(*rest);
	ssize_t n = write(file->fd, piece.at, piece.len);
	if (n < 0)
		return errno == EINTR || errno == EAGAIN ? 0 : err_new(-errno);
	*rest = span_from(*rest, (size_t)n);
	file->is_cut = n > 0 ? piece.at[n - 1] != '\n' : file->is_cut;
	return 0;
}

int log_file_write(struct log_file *file, struct span *lines)
{
	mono_t deadline = mono_add_ms(mono_read(), file->timed_out ? 0 : file->timeout_ms);
	struct span newline = file->is_cut ? SPAN_LIT("\n") : SPAN_NONE;
	int r = file->deferred_path ? log_file_open(file->deferred_path, file->timeout_ms, file)
				    : 0;

	while (r == 0 && newline.len)
		r = log_file_write_some(file, &newline, deadline);
	while (r == 0 && lines->len)
		r = log_file_write_some(file, lines, deadline);
	return err_pass(r);
}
