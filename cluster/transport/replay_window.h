/* SPDX-License-Identifier: Apache-2.0
 *
 * replay_window: detects replayed packets, with a sliding bitmap of the counters that a session has
 * received. A zeroed window is empty. One thread at a time.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { REPLAY_WINDOW_PACKETS = 1024 };

struct replay_window {
	uint64_t next; /* the highest counter seen, plus 1 */
	uint64_t bits[REPLAY_WINDOW_PACKETS / 64];
};
/* True if the counter was already seen, or is older than the window. */
bool replay_window_has(const struct replay_window *window, uint64_t counter);
void replay_window_mark(struct replay_window *window, uint64_t counter);
