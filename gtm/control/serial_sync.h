/* SPDX-License-Identifier: Apache-2.0
 *
 * serial_sync: gossips the zones' raised serial bases (gtm/conf/serial_base.h), so that a GTM that
 * missed an undo serves the same serial as the others. Control thread.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"
#include "gtm/dnssec/zone_update_incremental.h"
#include "gtm/xfr/notify_out.h"
#include "gtm/xfr/zone_set_batch.h"

struct problem_list;

/* All borrowed. The bases are in the configuration, so the module has no state. */
struct serial_sync {
	const struct daemon *daemon;
	struct gtm_config *const *config; /* the program's variable */
	struct zone_changes *changes;
	struct notifier *notifier;
};

/* Call it when a batch of dynamic updates has replaced the i-th zone. */
void serial_sync_updated(const struct serial_sync *sync, size_t i);
/* Queues the i-th zone's next version with these edits, and supplies their signer and a higher
 * serial. No other thread may be making a version. Errors: those of zone_update(). */
int serial_sync_update(const struct serial_sync *sync, size_t i, const struct zone_update *update,
		       char ret_reason[ZONE_UPDATE_REASON_MAX]);
/* Call it with each view, and once a second. No other thread may be making a version. */
void serial_sync_step(const struct serial_sync *sync);
/* Reports the zones whose secondaries ignore a serial that has fallen. */
void serial_sync_report(const struct gtm_config *config, struct problem_list *list);
