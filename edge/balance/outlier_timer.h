/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_timer: runs outlier detection several times a second on all workers' counters, and
 * reports ejections in the log, the metrics and each origin's record. One per edge, on the control
 * thread; workers see the result in the next origin view.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/balance/outlier_detection.h"
#include "edge/origin/origin_view.h"

struct ejector;

struct ejector_setup {
	struct loop *loop;
	/* An origin's ejection state changed: pass a new view to ejector_set(). */
	void (*on_change)(void *arg);
	/* Returns when the origin's last passed health check began, or zero. */
	mono_t (*passed_at)(uint64_t id, void *arg);
	void *arg;
};

int ejector_new(const struct ejector_setup *setup, struct ejector **ret_ejector);
void ejector_free(struct ejector *ejector); /* accepts NULL */
/* Sets the pools (borrowed until the next call) and their origins (referenced), in the same order.
 * An origin keeps its state while its pool has outlier detection. Errors: -ENOMEM, and new origins
 * are not evaluated until the next call. */
int ejector_set(struct ejector *ejector, const struct pool_conf *pools, struct origin_view *view);
/* The result is valid for this loop iteration. NULL: the origin's pool has no outlier detection. */
const struct outlier *ejector_find(const struct ejector *ejector, uint64_t id);
