/* SPDX-License-Identifier: Apache-2.0
 *
 * metric_rules: the problems that this process's counters and gauges show, such as 5xx responses.
 * They correspond to alerts in deploy/monitoring/alerts.yml. Control thread only.
 */
#pragma once

#include "core/base/clock.h"
#include "daemon/problems/problem.h"

/* The rule waits for a disk that may be opening. The edge reports a failed one at once. */
#define DISK_CACHE_OFF_TEXT                                                                        \
	"The disk cache is disabled, so origins get more requests: see meridianctl events{at}"

struct metric_rules;

struct metric_rules *metric_rules_new(void);        /* NULL without memory */
void metric_rules_free(struct metric_rules *rules); /* NULL is fine */
/* Samples the metrics, and adds the problems. Call it every few seconds, or more often. */
void metric_rules_report(struct metric_rules *rules, mono_t now, struct problem_list *list);
