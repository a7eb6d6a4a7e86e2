/* SPDX-License-Identifier: Apache-2.0
 *
 * utilization: how full this edge is by the limits of `node.capacity` other than requests:
 * connections, processors, a metric. The control thread.
 */
#pragma once

#include "cluster/agent/cluster.h"

enum busy_limit { BUSY_CONNECTIONS, BUSY_CPU, BUSY_METRIC, N_BUSY_LIMITS };

/* Zeroed at first. */
struct busy {
	struct busy_sample {
		mono_t at;
		uint32_t n_open;
		int64_t cpu_ns; /* that the workers have computed, for each processor that they have
				 */
	} last;
	struct busy_metric {
		uint64_t stamp; /* of which one it is */
		double value;
		int64_t count;
		bool has_count;
		unsigned n_missed;
	} metric;
	double shares[N_BUSY_LIMITS]; /* smoothed; 1: full */
	uint32_t permille;
};

/* Once a second; reads the metric. Of the fullest limit, as view_member.busy_permille: at least 1
 * where there is one. It stays as it was until it has moved by a percent, for each change is
 * gossip. */
uint32_t busy_take(struct busy *busy, const struct node_capacity *capacity,
		   const struct busy_sample *now);

/* In permille, by the names of the limits that there are. Owned by the caller. */
json_t *busy_to_json(const struct busy *busy, const struct node_capacity *capacity);
