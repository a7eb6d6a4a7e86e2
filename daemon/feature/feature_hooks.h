/* SPDX-License-Identifier: Apache-2.0
 *
 * feature_hooks: what the shared features need from the edge or the GTM. Control thread only.
 */
#pragma once

#include <stdbool.h>

struct health_sample; /* cluster/rollout/stage_health.h */

struct feature_hooks {
	/* Fills in the counters by which a rollout judges this member. `sample` is zeroed. */
	void (*sample_health)(void *arg, struct health_sample *sample);
	/* Keeps the member out of DNS until it runs the cluster's revision. The first call comes
	 * before the member joins the cluster. */
	void (*set_catching_up)(void *arg, bool is_catching_up);
};
