/* SPDX-License-Identifier: Apache-2.0
 *
 * file_watch: one timer, which an inotify event brings forward. The callback finds what changed.
 */
#include "core/event/file_watch.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

#define WATCH_KIND OBJ_KIND('f', 'w', 'c', 'h')

enum { POLL_MS = 2000, STEADY_MS = 50, MAX_UNSTEADY = 20 };

struct file_watch {
	uint32_t kind;
	struct loop *loop;
	bool (*check)(void *arg);
	void *arg;
	int notify_fd; /* -1: no inotify */
	struct loop_io io;
	struct loop_timer timer;
	bool soon; /* the timer is set to the short delay */
};

static void schedule_file_check(struct file_watch *watch, int64_t wait_ms)
{
	loop_timer_set(&watch->timer, mono_add_ms(loop_now(watch->loop), wait_ms));
}

static void on_file_watch_timer(void *arg)
{
	struct file_watch *watch = OBJ_CAST(struct file_watch, arg, WATCH_KIND);

	watch->soon = watch->check(watch->arg);
	schedule_file_check(watch, watch->soon ? STEADY_MS : POLL_MS);
}

static void on_inotify_readable(void *arg)
{
	struct file_watch *watch = OBJ_CAST(struct file_watch, arg, WATCH_KIND);
	char events[4096];

	while (read(watch->notify_fd, events, sizeof(events)) > 0)
		; /* the callback finds what changed */
	if (!watch->soon)
		schedule_file_check(watch, STEADY_MS);
	watch->soon = true;
}

/* Without inotify, the timer alone is enough. */
static void file_watch_open_inotify(struct file_watch *watch)
{
	watch->notify_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	if (watch->notify_fd < 0) {
		LOG_WARN("file.inotify", kv_err(-errno), kv_uint("looks_each_ms", POLL_MS));
		return;
	}
	loop_io_init(&watch->io, watch->loop, watch->notify_fd, on_inotify_readable, NULL, watch);
	loop_io_want(&watch->io, true, false);
}

int file_watch_new(struct loop *loop, bool (*check)(void *arg), void *arg,
		   struct file_watch **ret_watch)
{
	struct file_watch *watch = OBJ_NEW(struct file_watch, WATCH_KIND);

	if (!watch)
		return err_new(-ENOMEM);
	watch->loop = loop;
	watch->check = check;
	watch->arg = arg;
	loop_timer_init(&watch->timer, loop, on_file_watch_timer, watch);
	file_watch_open_inotify(watch);
	schedule_file_check(watch, POLL_MS);
	*ret_watch = watch;
	return 0;
}

void file_watch_free(struct file_watch *watch)
{
	if (!watch)
		return;
	loop_timer_stop(&watch->timer);
	loop_io_stop(&watch->io);
	fd_drop(&watch->notify_fd);
	OBJ_FREE(watch);
}

/* If the descriptor is closed meanwhile, the call fails or adds a needless watch. */
static int add_dir_watch(const struct disk_op *op)
{
	const uint32_t mask =
		IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ONLYDIR;
	char dir[PATH_MAX];
	struct stat st;

	snprintf(dir, sizeof(dir), "%s", op->path);
	if (stat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
		dir[disk_dir_of(dir).len] = '\0';
	(void)inotify_add_watch((int)op->args[0], dir, mask);
	return 0;
}

void file_watch_path(struct file_watch *watch, const char *path)
{
	if (watch->notify_fd >= 0)
		(void)disk_call((struct disk_op){ add_dir_watch, path,
						  .args = { (uint64_t)watch->notify_fd } });
}

enum file_change file_change_of(struct file_stamps *stamps, uint64_t stamp)
{
	bool steady = !stamps->seen || stamp == stamps->seen || ++stamps->n_unsteady > MAX_UNSTEADY;

	stamps->seen = stamp;
	if (stamp == stamps->loaded)
		return FILE_UNCHANGED;
	if (!steady)
		return FILE_CHANGING;
	stamps->n_unsteady = 0;
	return FILE_CHANGED;
}
