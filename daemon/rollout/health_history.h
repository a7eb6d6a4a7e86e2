/* SPDX-License-Identifier: Apache-2.0
 *
 * health_history: samples this member's health each second, and serves GET /rollout/health to the
 * coordinator of a rollout. Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

struct health_history;

/* `env` is borrowed. The route stays registered, so free the history only in the feature's close().
 * Errors: -ENOMEM. */
int health_history_new(const struct feature_env *env, struct health_history **ret_history);
void health_history_free(struct health_history *history); /* NULL is fine */
/* Call just before the member loads a revision on trial. Freezes the baseline: the current health,
 * and the counts of up to the last 60 s. An imported baseline of that revision stays. */
void health_history_mark(struct health_history *history, uint64_t revision_id);
/* The baseline of that revision, as a JSON string. NULL: there is none. */
json_t *health_history_export(const struct health_history *history, uint64_t revision_id);
void health_history_import(struct health_history *history, uint64_t revision_id, struct span text);
