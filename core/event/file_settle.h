/* SPDX-License-Identifier: Apache-2.0
 *
 * file_settle: detects that files have changed and are completely written: no writer still has one
 * open, and they were unchanged for SETTLE_POLLS polls. Each poll follows symlinks again, so a
 * rename over a file and a symlink swap in its path count as changes.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { QUIET_LOOK_MS = 250, QUIET_LOOKS = 4, QUIET_MAX_WRITERS = 32 };

struct quiet {
	int notify_fd;                  /* -1: no inotify, so only polling applies */
	int written[QUIET_MAX_WRITERS]; /* watches of files written but not yet closed */
	size_t n_written;
	uint64_t stamp, stamp_before, stamp_taken;
	unsigned n_same; /* polls without a change */
};

void quiet_init(struct quiet *quiet);
void quiet_fini(struct quiet *quiet);

/* One poll: file_settle_begin(), file_settle_add() for each file, then one of the last two. */
void quiet_begin(struct quiet *quiet);
void quiet_see(struct quiet *quiet, const char *path);
bool quiet_has_news(struct quiet *quiet);
void quiet_take(struct quiet *quiet); /* makes the current state the baseline */
