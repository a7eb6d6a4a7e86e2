/* SPDX-License-Identifier: Apache-2.0
 *
 * predict: what a new configuration would do to the edge's recent traffic, and to each host and
 * route that it serves (docs/internals/rollout-prediction.md). It may block on a disk.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"
#include "edge/conf/compiled.h"
#include "edge/outcome/path_times.h"

struct edge_load {
	double requests_per_s, n_connections, cpu_pct, metric; /* as in struct node_capacity */
	const struct path_times *times;
};

extern const char *const edge_predicted_keys[]; /* for struct reload_program */
bool has_edge_in_region(const struct view *view, const char *region);

/* `served`: the certificates in use with `before`. `sample`: from sampler_copy(). `view` may be
 * NULL. Returns the report of prediction_finish(), or NULL without memory. */
json_t *edge_predict(const struct edge_config *before, const struct edge_certs *served,
		     const struct edge_config *after, struct span sample, const struct view *view,
		     const struct edge_load *load);
