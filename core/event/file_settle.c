/* SPDX-License-Identifier: Apache-2.0
 *
 * file_settle: unlike core/event/file_watch.h, it waits without a time limit, because half of a
 * configuration may be valid.
 */
#include "core/event/file_settle.h"

#include <sys/inotify.h>

#include "core/base/hash.h"
#include "core/base/obj.h"

void quiet_init(struct quiet *quiet)
{
	*quiet = (struct quiet){ .notify_fd = -1 };
}

void quiet_fini(struct quiet *quiet)
{
	fd_drop(&quiet->notify_fd);
}

/* Returns n_written if the watch is not listed. */
static size_t written_at(const struct quiet *quiet, int watch)
{
	size_t i = 0;

	while (i < quiet->n_written && quiet->written[i] != watch)
		i++;
	return i;
}

static void hear(struct quiet *quiet, const struct inotify_event *event)
{
	size_t i = written_at(quiet, event->wd);

	if (i < quiet->n_written)
		quiet->written[i] = quiet->written[--quiet->n_written];
	if (event->mask & IN_Q_OVERFLOW)
		quiet->n_written = 0;
	else if (event->mask & IN_MODIFY && quiet->n_written < QUIET_MAX_WRITERS)
		quiet->written[quiet->n_written++] = event->wd;
}

void quiet_begin(struct quiet *quiet)
{
	struct inotify_event event; /* for a file, no name follows */

	if (quiet->notify_fd < 0)
		quiet->notify_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	while (read(quiet->notify_fd, &event, sizeof(event)) > 0)
		hear(quiet, &event);
	quiet->stamp_before = quiet->stamp;
	quiet->stamp = 0;
}

void quiet_see(struct quiet *quiet, const char *path)
{
	int watch = inotify_add_watch(quiet->notify_fd, path, IN_MODIFY | IN_CLOSE_WRITE);

	if (written_at(quiet, watch) < quiet->n_written)
		quiet->n_same = 0;
	quiet->stamp = hash_file_stamp(path, quiet->stamp);
}

bool quiet_has_news(struct quiet *quiet)
{
	quiet->n_same = quiet->stamp == quiet->stamp_before ? quiet->n_same + 1 : 0;
	return quiet->n_same >= QUIET_LOOKS && quiet->stamp != quiet->stamp_taken;
}

void quiet_take(struct quiet *quiet)
{
	quiet->stamp_taken = quiet->stamp;
}
