/* SPDX-License-Identifier: Apache-2.0
 *
 * observers: fills the record from local and remote synthetic clients, and from untargeted GTMs.
 */
#pragma once

#include "ctl/drill/coordinator.h"
#include "daemon/drill/synthetic_clients.h"

enum { EYES_MAX_GTMS = 16 };

struct eyes { /* initially zeroed */
	struct eye {
		struct talk talk;
		size_t observer;
		mono_t began;            /* upper bound on when the member's `clock_ms` was 0 */
		struct clients *clients; /* NULL: a member runs them */
	} observers[DRILL_MAX_OBSERVERS];
	struct talk gtms[EYES_MAX_GTMS];
};

/* Members stop automatically after `for_ms`. A failure to start aborts the drill. */
void eyes_open(struct eyes *eyes, struct conductor *conductor, int64_t for_ms);
/* Stops recording. The members are notified in the following loop iterations. */
void eyes_close(struct eyes *eyes);
bool eyes_are_closed(const struct eyes *eyes);
void eyes_fini(struct eyes *eyes); /* after observers_close() */
