/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_config: one worker's instance of a compiled configuration, with its own origin pools.
 * Exchanges hold references to it. The worker's thread only.
 */
#pragma once

#include "edge/conf/compiled.h"
#include "edge/fetch/worker_context.h"
#include "edge/rescue/target_snapshot.h"

/* Takes a reference to `config`. The caller owns one reference to the result. Errors: -ENOMEM. */
int worker_config_new(const struct worker_context *ctx, struct edge_config *config,
		      struct worker_config **ret_instance);
/* Gives the pools these origins, and also the discovery pools of older configurations that are
 * still in use. Errors: -ENOMEM, after which only some pools may have them. */
int worker_config_set_origins(struct worker_config *instance, const struct origin_view *origins);
/* Updates its rescue targets, which it must have, and those of older configurations whose writes
 * may still be waiting for a primary. Errors: -ENOMEM. */
int worker_config_set_targets(struct worker_config *instance, struct target_snapshot *snap);
