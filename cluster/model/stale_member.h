/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_member: what happens when a member's control thread stalls while its cluster thread still
 * gossips. The member publishes how stale its reports are, and every view stops relying on them
 * while enough other edges report. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

/* Starts as zeros. */
struct stale_watch {
	enum staleness staleness;
	unsigned n_missed, n_answered; /* in a row */
};

/* Counts one heartbeat, of which the cluster thread sends one per second. A process that is paused
 * as a whole sends none, and so misses none. */
void stale_watch_step(struct stale_watch *watch, bool is_answered);

/* Finishes a new view. A service of a stale edge is marked down if at least a third of the edges
 * that serve it are fresh. Records that a stalled thread no longer updates are removed. Returns
 * whether any member is stale. */
bool stale_apply(struct view *view);
