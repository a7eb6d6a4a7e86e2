/* SPDX-License-Identifier: Apache-2.0
 *
 * file_watch: schedules checks for changed files: shortly after an inotify event in their
 * directories, and every two seconds regardless, for network file systems, symlinks to other
 * directories and recreated directories. The loop's thread.
 */
#pragma once

#include "core/event/loop.h"

struct file_watch;

/* check() examines the files, and returns true while they are still changing; it is then called
 * again soon. This function does not call it. Errors: -ENOMEM. */
int file_watch_new(struct loop *loop, bool (*check)(void *arg), void *arg,
		   struct file_watch **ret_watch);
void file_watch_free(struct file_watch *watch); /* NULL is fine */
/* Watches this directory, or this file's directory. Call it before each check, because the
 * directory may have been replaced. */
void file_watch_path(struct file_watch *watch, const char *path);

/* The stamps (hash_file_status()) of files when they were loaded and last seen. If the struct is
 * zeroed, the first check reports FILE_CHANGED. */
struct file_stamps {
	uint64_t loaded, seen;
	unsigned n_unsteady; /* checks at which the stamp had changed again */
};
enum file_change {
	FILE_UNCHANGED,
	FILE_CHANGING, /* wait for the next check */
	FILE_CHANGED,  /* load them, then set `loaded` to `seen` */
};
enum file_change file_change_of(struct file_stamps *stamps, uint64_t stamp);
