/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_zone_refresh: keeps secondary zones up to date (RFC 1034 4.3.5). It queries every
 * primary on NOTIFY and by the SOA timers, transfers a newer serial, and expires a zone whose
 * serial no primary confirms in time. The control thread's.
 */
#pragma once

#include "core/base/json.h"
#include "core/event/thread_pool.h"
#include "gtm/answer/notify_wakeup.h"
#include "gtm/conf/compiled.h"

struct zone_refresh;

struct zone_refresh_setup {
	struct loop *loop;
	struct mailbox *mailbox;    /* the control thread's */
	struct thread_pool *pool;   /* loads transferred zones */
	const _Atomic bool *ending; /* the process is stopping */
	/* Delivers a new version of the i-th zone; moved. */
	void (*on_zone)(const struct gtm_config *config, size_t i, struct zone *zone, void *arg);
	void *arg;
};

/* Errors: -ENOMEM. */
int zone_refresh_new(const struct zone_refresh_setup *setup, struct zone_refresh **ret_refresh);
/* Call it after the mailbox and the thread pool are closed. NULL is fine. */
void zone_refresh_free(struct zone_refresh *refresh);
struct notify_wakeup *zone_refresh_wakeup(struct zone_refresh *refresh);
/* Switches to the zones of this configuration, and refreshes each at once. Errors: -ENOMEM. */
int zone_refresh_watch(struct zone_refresh *refresh, struct gtm_config *config);
/* Starts an AXFR that accepts any serial, from the first primary that delivers one. Returns false
 * if the zone has no primaries. */
bool zone_refresh_force(struct zone_refresh *refresh, struct span name);
/* The state of the primaries and of the last forced transfer (docs/reference/admin-api.md). The
 * caller owns it. NULL: the zone has no primaries, or out of memory. */
json_t *zone_refresh_to_json(const struct zone_refresh *refresh, struct span name);
