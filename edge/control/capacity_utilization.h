/* SPDX-License-Identifier: Apache-2.0
 *
 * capacity_utilization: this edge's utilization of the `node.capacity` limits on connections, CPU
 * and a custom metric. Control thread only.
 */
#pragma once

#include "cluster/agent/cluster.h"

enum capacity_limit { CAPACITY_CONNECTIONS, CAPACITY_CPU, CAPACITY_METRIC, N_CAPACITY_LIMITS };

/* Starts zeroed. */
struct utilization {
	struct utilization_sample {
		mono_t at;
		uint32_t n_open;
		int64_t cpu_ns; /* the workers' CPU time, divided by their CPUs */
	} last;
	struct custom_metric {
		uint64_t hash; /* of the metric's name and labels */
		double value;
		int64_t count;
		bool has_count;
		unsigned n_missed;
	} metric;
	double values[N_CAPACITY_LIMITS]; /* smoothed; also without a limit */
	double shares[N_CAPACITY_LIMITS]; /* smoothed; 1 is 100% */
	uint32_t permille;
};

/* Call once a second; reads the custom metric. Returns the highest utilization in permille, at
 * least 1 if any limit is set. The value moves in steps of 1%, because each change is gossiped. */
uint32_t utilization_update(struct utilization *util, const struct node_capacity *capacity,
			    const struct utilization_sample *now);

/* The utilization of each configured limit, in permille. Owned by the caller. */
json_t *utilization_to_json(const struct utilization *util, const struct node_capacity *capacity);
