/* SPDX-License-Identifier: Apache-2.0
 *
 * file_watch: when to look at files again: soon after inotify has said something of their folders,
 * and every two seconds all the same, for network file systems, links to elsewhere, and folders
 * that were made anew. The loop's own thread.
 */
#pragma once

#include "core/event/loop.h"

struct file_watch;

/* look() sees what is there, and says true while that is still being written: then it is called
 * again soon. Not called from here. Errors: -ENOMEM. */
int file_watch_new(struct loop *loop, bool (*look)(void *arg), void *arg,
		   struct file_watch **ret_watch);
void file_watch_free(struct file_watch *watch); /* NULL is fine */
/* What changes in this folder, or in that of this file, is heard of. To be said before each look,
 * for there may be another by that name. */
void file_watch_path(struct file_watch *watch, const char *path);

/* How old what was taken of files is, by their stamps (hash_file_stamp()). Zeroed: nothing was;
 * then what is there at the first look is ready. */
struct file_age {
	uint64_t taken, seen;
	unsigned n_unsteady; /* looks at which they were another each time */
};
enum file_news {
	FILE_NEWS_NONE,
	FILE_NEWS_UNSTEADY, /* they change from look to look: wait */
	FILE_NEWS_READY,    /* to be taken: then set `taken` to `seen` */
};
enum file_news file_news(struct file_age *age, uint64_t stamp);
