/* SPDX-License-Identifier: Apache-2.0
 *
 * serial_sync: saves the zones' serial bases (gtm/conf/serial_base.h), and gossips the raised ones,
 * so that a GTM that missed an undo serves the same serial as the others. Control thread.
 */
#pragma once

#include "gtm/dnssec/zone_update_incremental.h"

struct gtm_control;
struct problem_list;

/* Call it when the zones have been replaced. */
void serial_sync_save(const struct gtm_control *control);
/* Call it when a batch of dynamic updates has replaced the i-th zone. */
void serial_sync_updated(struct gtm_control *control, size_t i);
/* Queues the i-th zone's next version with these edits, and supplies their signer and a higher
 * serial. No other thread may be making a version. Errors: those of zone_update(). */
int serial_sync_update(struct gtm_control *control, size_t i, const struct zone_update *update,
		       char ret_reason[ZONE_UPDATE_REASON_MAX]);
/* Call it with each view, and once a second. */
void serial_sync_step(struct gtm_control *control);
/* Reports the zones whose secondaries ignore a serial that has fallen. */
void serial_sync_report(const struct gtm_control *control, struct problem_list *list);
