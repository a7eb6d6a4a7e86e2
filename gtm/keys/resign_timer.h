/* SPDX-License-Identifier: Apache-2.0
 *
 * resign_timer: periodically advances key rollovers and renews signatures long before they expire.
 * The work runs on a thread pool, so it delays neither answers nor steering. Call all functions on
 * the control thread. Add timed signing work to maintain_zone() and next_pass_wait_s().
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/conf/compiled.h"

struct refresher;

struct refresher_setup {
	struct loop *loop;
	struct errands *toil;
	const _Atomic bool *ending; /* the process is stopping: abandon the work */
	/* Called after each pass. Owns updated[i], which replaces zone i unless NULL. */
	void (*on_look)(const struct gtm_plan *plan, struct zone **fresh, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int refresher_new(const struct refresher_setup *setup, struct refresher **ret_refresher);
/* Switches to the zones of `config`, and starts a pass at once. */
void refresher_watch(struct refresher *refresher, struct gtm_plan *plan);
/* Returns the earliest signature expiry in zone i as of the last scan, because scanning is slow.
 * Returns INT64_MAX if the zone is unsigned or not yet scanned. */
int64_t refresher_signed_until(const struct refresher *refresher, size_t i);
/* Call after closing the thread pool's mailbox. Accepts NULL. */
void refresher_free(struct refresher *refresher);

/* ---- timing, exported for tests ---- */

/* The scan interval, short enough for many retries before a signature expires. */
int64_t refresh_period_s(uint32_t validity_s);
/* True if a scan is due, or the clock was set back after it was scheduled. */
bool refresh_is_time(int64_t next_s, int64_t now_s, int64_t period_s);
/* True if the earliest signature has less than half of its validity left. */
bool refresh_is_due(int64_t first_ends_s, int64_t now_s, uint32_t validity_s);
/* A renewal covers the signatures that expire before the returned time. */
int64_t refresh_until_s(int64_t now_s, uint32_t validity_s);
