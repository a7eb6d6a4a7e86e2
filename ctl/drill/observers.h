/* SPDX-License-Identifier: Apache-2.0
 *
 * observers: what fills a record: the observers' clients, here and at members, and the sights of
 * the GTMs that have no fault.
 */
#pragma once

#include "ctl/drill/coordinator.h"
#include "daemon/drill/synthetic_clients.h"

enum { EYES_MAX_GTMS = 16 };

struct eyes { /* begins as zeros */
	struct eye {
		struct talk talk;
		size_t observer;
		mono_t began;            /* when its member's `clock_ms` was 0, at the latest */
		struct clients *clients; /* NULL: a member runs them */
	} observers[DRILL_MAX_OBSERVERS];
	struct talk gtms[EYES_MAX_GTMS];
};

/* Members stop by themselves after `for_ms`. What cannot be started aborts the drill. */
void eyes_open(struct eyes *eyes, struct conductor *conductor, int64_t for_ms);
/* Nothing more is recorded; members are told so in the next turns. */
void eyes_close(struct eyes *eyes);
bool eyes_are_closed(const struct eyes *eyes);
void eyes_fini(struct eyes *eyes); /* after eyes_close() */
