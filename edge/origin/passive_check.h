/* SPDX-License-Identifier: Apache-2.0
 *
 * passive_check: the health of an origin whose pool has no `health_check`. Client requests only
 * raise a suspicion, and a background check decides, so that no client or URL can remove a working
 * origin. An origin that answers its clients gets no check. Control thread only.
 *
 * The verdict is in the origin's stats (`passive`), and so survives a reload.
 */
#pragma once

#include "edge/health/check_scheduler.h"
#include "edge/origin/origin_stats.h"
#include "edge/origin/pool_conf.h"

struct passive_check;

/* `setup` supplies `target`, `server_name` and `on_change`, as for check_scheduler_start(). `pool`
 * is borrowed, and `stats` is referenced. Errors: -ENOMEM. */
int passive_check_new(const struct check_scheduler_setup *setup, const struct pool_conf *pool,
		      struct origin_stats *stats, struct passive_check **ret_check);
void passive_check_free(struct passive_check *check); /* accepts NULL */
/* Reads what the workers have seen, and starts a check if one is due. Call it every ORIGIN_POLL_MS.
 * `is_alone`: the pool has no other origin. */
void passive_check_poll(struct passive_check *check, bool is_alone, mono_t now);
