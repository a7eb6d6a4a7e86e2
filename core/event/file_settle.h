/* SPDX-License-Identifier: Apache-2.0
 *
 * file_settle: have files changed, and is whoever writes them done? They are when nobody who has
 * written to one has it open still, and they were the same for some looks. Links are followed anew
 * at each look, so a rename over a file and the swap of a link above it are changes like any other.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { QUIET_LOOK_MS = 250, QUIET_LOOKS = 4, QUIET_MAX_WRITERS = 32 };

struct quiet {
	int notify_fd;                  /* -1: no inotify; then the looks must do */
	int written[QUIET_MAX_WRITERS]; /* its watches of files that were written, and not closed */
	size_t n_written;
	uint64_t stamp, stamp_before, stamp_taken;
	unsigned n_same; /* looks */
};

void quiet_init(struct quiet *quiet);
void quiet_fini(struct quiet *quiet);

/* A look: quiet_begin(), quiet_see() for each file, and one of the last two. */
void quiet_begin(struct quiet *quiet);
void quiet_see(struct quiet *quiet, const char *path);
bool quiet_has_news(struct quiet *quiet);
void quiet_take(struct quiet *quiet); /* as they are, they are no news any more */
