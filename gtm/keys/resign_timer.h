/* SPDX-License-Identifier: Apache-2.0
 *
 * resign_timer: looks after the keys of zones, and their signatures: they are made anew long before
 * they end, on the thread of the control's errands, so that whoever answers or steers does not wait
 * for it. All functions are the control thread's.
 *
 * refresh_zone() in resign_timer.c is where it is decided what of a zone is due, and next_wait_s()
 * says when to look again: whatever else has its time in a zone's signing belongs there.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/conf/compiled.h"

struct refresher;

struct refresher_setup {
	struct loop *loop;
	struct errands *toil;
	const _Atomic bool *ending; /* the process: it gives up what it is at */
	/* After each look. The i-th zone of the plan is another now: fresh[i], which is moved;
	 * NULL: it stays as it is. */
	void (*on_look)(const struct gtm_plan *plan, struct zone **fresh, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int refresher_new(const struct refresher_setup *setup, struct refresher **ret_refresher);
/* From now on it looks after the zones of this plan alone: at once, and then again and again. */
void refresher_watch(struct refresher *refresher, struct gtm_plan *plan);
/* When the first signature of the plan's i-th zone ends, as it was last seen: to find out takes
 * long. INT64_MAX: it has none, or was not looked at yet. */
int64_t refresher_signed_until(const struct refresher *refresher, size_t i);
/* After the errands' mailbox was closed. NULL is fine. */
void refresher_free(struct refresher *refresher);

/* ---- the times, for tests ------------------------------------------------------------------- */

/* How often it looks: a failure can be repeated many times before anything ends. */
int64_t refresh_period_s(uint32_t validity_s);
/* Have signatures to be looked at? Also when the clock was set back since that was planned. */
bool refresh_is_time(int64_t next_s, int64_t now_s, int64_t period_s);
/* Half of the life of what ends first is over. */
bool refresh_is_due(int64_t first_ends_s, int64_t now_s, uint32_t validity_s);
/* Then what ends before that is made anew. */
int64_t refresh_until_s(int64_t now_s, uint32_t validity_s);
