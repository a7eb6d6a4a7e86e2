/* SPDX-License-Identifier: Apache-2.0
 *
 * config_watch: detects that files have changed and are completely written: no writer still has one
 * open, and they were unchanged for SETTLE_POLLS polls. Each poll follows symlinks again, so a
 * rename over a file and a symlink swap in its path count as changes.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SETTLE_POLL_MS = 250, SETTLE_POLLS = 4 };

struct conf;

/* Starts zeroed. */
struct file_settle {
	uint64_t stamp, stamp_before, stamp_accepted;
	unsigned n_same; /* polls without a change */
};

/* One poll: file_settle_begin(), file_settle_add() for each file, then one of the last two. */
void file_settle_begin(struct file_settle *settle);
void file_settle_add(struct file_settle *settle, const char *path);
/* Adds the files that `conf` includes. It skips the patterns of `except`, which may be NULL. */
void file_settle_add_includes(struct file_settle *settle, const struct conf *conf,
			      const struct conf *except);
bool file_settle_changed(struct file_settle *settle);
void file_settle_accept(struct file_settle *settle); /* makes the current state the baseline */
