/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_metrics: the meridian_cluster_* metrics, which cluster_metrics.def lists.
 */
#pragma once

#include "cluster/groups/groups.h"
#include "cluster/transport/reject_reasons.h"
#include "core/metrics/metrics.h"

/* clang-format off */
enum cluster_metric {
#define X(ID, kind, name, help) CLUSTER_METRIC_##ID,
#include "cluster/agent/cluster_metrics.def"
#undef X
	CLUSTER_METRIC_SWIM, /* the first SWIM counter; the others follow */
	CLUSTER_METRIC_N = CLUSTER_METRIC_SWIM + SWIM_N_COUNTERS
};
/* clang-format on */

struct cluster_metrics {
	struct metric_block *block;
	struct metric_block *rejects[N_REJECTS];
	uint64_t swim_seen[SWIM_N_COUNTERS];
};

/* Any thread; afterwards only the cluster thread uses the metrics. Errors: -ENOMEM. */
int cluster_metrics_init(struct cluster_metrics *metrics);
void cluster_metrics_fini(struct cluster_metrics *metrics); /* a zeroed one is fine */
void cluster_metrics_rejected(struct cluster_metrics *metrics, enum reject reason);
/* Adds what the SWIM counters have gained since the last call. */
void cluster_metrics_add_swim(struct cluster_metrics *metrics, const struct groups *groups);
