/* SPDX-License-Identifier: Apache-2.0
 *
 * error: the cause and remedy for each errno, and the error trace of builds with slow checks.
 */
#include "core/base/error.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

enum { CHAIN_TEXT_BYTES = 512, N_ERRNOS = EHWPOISON + 1, TEXT_BYTES = 128 };

static _Thread_local char chain_text[CHAIN_TEXT_BYTES];

#if defined(MERIDIAN_SLOW_CHECKS)
int err_trace(int r, const char *file, int line, int is_new)
{
	if (r >= 0) /* an outcome has no trace */
		return r;

	size_t len = is_new ? 0 : strlen(chain_text);
	/* A long trace is truncated, because its start is more useful than its end. */
	snprintf(chain_text + len, sizeof(chain_text) - len, "%s%s:%d", len ? " -> " : "", file,
		 line);
	return r;
}
#endif

const char *err_chain(void)
{
	return chain_text;
}

/* A text that starts with "; " follows the C library's. The others replace it, because modules use
 * these codes for their own limits and checks, which "Invalid argument" does not describe. */
static const char *const explanations[N_ERRNOS] = {
	[E2BIG] = "the input exceeds a limit; make it smaller",
	[EACCES] = "; check the user, and the owner and mode of the path",
	[EADDRINUSE] = "; stop the process that holds it, or use another address",
	[EADDRNOTAVAIL] = "; this host lacks the address, or has no free port",
	[EAFNOSUPPORT] = "; enable IPv6, or use IPv4 addresses only",
	[EAGAIN] = "; try again, and check the limits on threads and memory",
	[EBADF] = "; the descriptor is not open for this use",
	[EBADMSG] = "the data is damaged; restore or remove it",
	[EBUSY] = "; try again",
	[ECANCELED] = "; the process is stopping or reloading",
	[ECONNREFUSED] = "; check that the server runs and listens there",
	[ECONNRESET] = "; see the peer's log",
	[EDQUOT] = "; free space or raise the quota",
	[EEXIST] = "; move it away, or use another path",
	[EFBIG] = "the file exceeds its size limit; check that it is the right file, and ulimit -f",
	[EHOSTUNREACH] = "; check the address, routes and firewall",
	[EINVAL] = "a value is invalid; check the configuration and the files that it names",
	[EIO] = "; check the disk or the peer, and the kernel log",
	[EISDIR] = "; a file is expected",
	[ELOOP] = "; use a path that is not a symbolic link",
	[EMFILE] = "; raise the limit (ulimit -n, LimitNOFILE)",
	[EMSGSIZE] = "; it exceeds a size limit",
	[ENAMETOOLONG] = "; use a shorter path",
	[ENETUNREACH] = "; check this host's routes",
	[ENFILE] = "; raise fs.file-max",
	[ENOBUFS] = "; a buffer limit was reached",
	[ENOENT] = "; check the path",
	[ENOMEM] = "; free memory or raise the memory limit",
	[ENOSPC] = "; free disk space or inodes",
	[ENOSYS] = "; the kernel or container does not provide this system call",
	[ENOTDIR] = "; a part of the path is a file",
	[ENOTSUP] = "not supported; if this is a path, it must be a regular file",
	[ENXIO] = "; a named pipe needs a reader, and a socket cannot be opened",
	[EPERM] = "; check the user and its privileges",
	[EPIPE] = "; the reader has closed its end",
	[EPROTO] = "; check that the peer is the expected program and version",
	[EROFS] = "; remount it read-write, or use another directory",
	[ETIME] = "the disk does not respond; check it, its mount and the kernel log",
	[ETIMEDOUT] = "; check that the peer runs and is reachable",
	[FORMAT_ENEWER] = "the file has a newer format than this release supports",
};

static char texts[N_ERRNOS][TEXT_BYTES];

static void err_texts_init(void)
{
	for (int e = 0; e < N_ERRNOS; e++) {
		const char *name = strerrordesc_np(e);
		const char *more = explanations[e] ? explanations[e] : "; see the kernel log";

		if (more[0] != ';')
			name = "";
		snprintf(texts[e], TEXT_BYTES, "%s%s", name ? name : "unknown error", more);
	}
}

const char *err_text(int r)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, err_texts_init);
	return r <= 0 && r > -N_ERRNOS ? texts[-r] : "unknown error";
}
