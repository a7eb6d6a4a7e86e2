/* SPDX-License-Identifier: Apache-2.0
 *
 * process_metrics: the build, CPU time, memory and file descriptors of the process, under the names
 * that Prometheus client libraries use. Control thread.
 */
#pragma once

#include "core/metrics/metrics.h"

struct process_metrics {
	struct metric_source source;
	const char *program; /* borrowed */
	int64_t started_s;
};

void process_metrics_start(struct process_metrics *metrics, const char *program);
void process_metrics_stop(struct process_metrics *metrics);
int64_t process_metrics_count_fds(void); /* 0: unknown */
