/* SPDX-License-Identifier: Apache-2.0
 *
 * watchdog: tells the supervisor that we live (WATCHDOG_USEC, sd_watchdog_enabled(3)) for as long
 * as this loop turns and each watched thread reads its mail. The loop's thread.
 */
#pragma once

#include "core/event/loop_thread.h"

struct watchdog {
	struct loop *loop;
	struct loop_timer timer;
	int64_t period_ms;
	SLIST_HEAD(, watched) watched;
};

/* Of a zeroed one. Nothing happens where no supervisor asks for it. */
void watchdog_start(struct watchdog *dog, struct loop *loop);
/* Errors: -ENOMEM. */
int watchdog_watch(struct watchdog *dog, struct mailbox *mailbox);
/* A successor answers for the service from now on. */
void watchdog_stop(struct watchdog *dog);
/* When the watched mailboxes are closed. */
void watchdog_fini(struct watchdog *dog);

/* Feeds the watchdog from a thread of its own while the first configuration is loaded, before there
 * is a loop. A start that hangs is left to the supervisor's start timeout. */
struct watchdog_startup {
	struct loop_thread thread;
	struct watchdog dog;
};
void watchdog_startup_begin(struct watchdog_startup *startup); /* of a zeroed one */
void watchdog_startup_end(struct watchdog_startup *startup);   /* a zeroed one is fine */
