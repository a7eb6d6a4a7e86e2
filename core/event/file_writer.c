/* SPDX-License-Identifier: Apache-2.0
 *
 * file_writer: one inotify instance for the process, because a user may have only 128. Each call
 * first reads the pending events, so its answer is current. The kernel removes a file's watch when
 * the file is deleted.
 */
#include "core/event/file_writer.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include "core/base/clock.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

struct open_writer {
	int watch;
	mono_t noticed_at;
};

static struct {
	pthread_mutex_t lock;
	int notify_fd; /* -1: no inotify, so no writer is seen */
	struct open_writer at[FILE_WRITER_MAX_FILES];
	size_t n;
} writers = { .lock = PTHREAD_MUTEX_INITIALIZER, .notify_fd = -1 };

static struct open_writer *find_writer(int watch)
{
	for (size_t i = 0; i < writers.n; i++) {
		if (writers.at[i].watch == watch)
			return &writers.at[i];
	}
	return NULL;
}

static void track_inotify_event(const struct inotify_event *event)
{
	struct open_writer *writer = find_writer(event->wd);
	bool is_write = event->mask & IN_MODIFY;

	if (event->mask & IN_Q_OVERFLOW)
		writers.n = 0;
	else if (writer && !is_write)
		*writer = writers.at[--writers.n];
	else if (!writer && is_write && writers.n < FILE_WRITER_MAX_FILES)
		writers.at[writers.n++] = (struct open_writer){ event->wd, mono_read() };
}

static int writers_notify_fd(void)
{
	pthread_mutex_lock(&writers.lock);
	if (writers.notify_fd < 0)
		writers.notify_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	int fd = writers.notify_fd;
	pthread_mutex_unlock(&writers.lock);
	return fd;
}

bool file_writer_is_open(const char *path, int max_wait_s)
{
	_Alignas(struct inotify_event) char events[4096];
	int fd = writers_notify_fd();
	int watch = inotify_add_watch(fd, path, IN_MODIFY | IN_CLOSE_WRITE);
	ssize_t len;

	pthread_mutex_lock(&writers.lock);
	while ((len = read(fd, events, sizeof(events))) > 0) {
		for (size_t at = 0; at < (size_t)len;) {
			const struct inotify_event *event = (const void *)(events + at);

			if (event->len == 0) /* otherwise a path was a directory */
				track_inotify_event(event);
			at += sizeof(*event) + event->len;
		}
	}
	const struct open_writer *writer = find_writer(watch);
	bool is_open = writer && mono_diff_ms(mono_read(), writer->noticed_at) / 1000 < max_wait_s;
	pthread_mutex_unlock(&writers.lock);
	return is_open;
}

struct file_writer_state file_writer_state(const char *path)
{
	bool is_open = file_writer_is_open(path, FILE_WRITER_MAX_WAIT_S);

	return (struct file_writer_state){ is_open, hash_file_stamp(path, is_open) };
}

/* A truncated file is empty at once, but the event comes only when its blocks have been freed. The
 * inode is locked until then, and SEEK_DATA waits for that lock. */
static void wait_for_truncation(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || st.st_size > 0)
		return;
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd >= 0)
		(void)lseek(fd, 0, SEEK_DATA);
}

bool file_writer_was_idle(const char *path, struct file_writer_state before)
{
	if (before.is_open)
		return false;
	wait_for_truncation(path);
	return file_writer_state(path).stamp == before.stamp;
}
