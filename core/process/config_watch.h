/* SPDX-License-Identifier: Apache-2.0
 *
 * config_watch: detects that files have changed and are completely written: no writer still has one
 * open, and they were unchanged for SETTLE_POLLS polls. Each poll follows symlinks again, so a
 * rename over a file and a symlink swap in its path count as changes.
 */
#pragma once

#include "core/base/buf.h"

enum { SETTLE_POLL_MS = 250, SETTLE_POLLS = 4 };

struct conf;

/* Starts zeroed. */
struct config_watch {
	uint64_t stamp, stamp_accepted;
	unsigned n_same;  /* polls without a change */
	struct buf files; /* during a poll */
};

/* One poll: config_watch_begin(), config_watch_add() for each file, then one of the last two. */
void config_watch_begin(struct config_watch *watch);
void config_watch_add(struct config_watch *watch, const char *path);
/* Adds the files that `conf` includes. It skips the patterns of `except`, which may be NULL. */
void config_watch_add_includes(struct config_watch *watch, const struct conf *conf,
			       const struct conf *except);
bool config_watch_changed(struct config_watch *watch);
void config_watch_accept(struct config_watch *watch); /* makes the current state the baseline */
