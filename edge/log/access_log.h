/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log: lines for each exchange, off the hot path.
 *
 * A worker gathers the lines of each log in a chunk and hands it, full or half a second old, to the
 * log's writer. It has a few chunks for each; when all are with the writer, lines are dropped and
 * counted: serving goes on. A worker's thread.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/log/access_log_rules.h"

struct access_logs; /* those of one configuration, at one worker */

/* The rules are borrowed, and have writers. What the logs `before` them (NULL: there are none) have
 * begun for the same writers is gone on with. Errors: -ENOMEM. */
int access_logs_new(const struct access_log_rules *rules, size_t n_rules,
		    const struct access_logs *before, struct loop *loop,
		    struct metric_block *metrics, struct access_logs **ret_logs);
/* Hands over what is left. NULL is fine. */
void access_logs_free(struct access_logs *logs);
/* A line in each that wants one. `facts->escape`, `.scrub` and `.log_weight` are set by the log. */
void access_logs_add(struct access_logs *logs, struct facts *facts);
