/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log: formats and buffers access log lines in a worker. Worker thread only.
 *
 * A worker collects each log's lines in a chunk, and passes it to the log's writer thread when it
 * is full or 500 ms old. If the writer holds all of the worker's chunks, lines are dropped and
 * counted, so that serving never blocks.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/log/access_log_rules.h"

struct access_logs; /* the logs of one configuration in one worker */

/* The rules are borrowed, and must have writers. The buffers of `before` (may be NULL) are shared
 * where the writer is the same. Errors: -ENOMEM. */
int access_logs_new(const struct access_log_rules *rules, size_t n_rules,
		    const struct access_logs *before, struct loop *loop,
		    struct metric_block *metrics, struct access_logs **ret_logs);
/* Flushes the remaining lines. Accepts NULL. */
void access_logs_free(struct access_logs *logs);
/* Adds a line to each log that selects the request. Sets `escape`, `redact` and `log_weight`. */
void access_logs_add(struct access_logs *logs, struct request_info *info);
