/* SPDX-License-Identifier: Apache-2.0
 *
 * fences: the geofences that restrict traffic between each service's edges.
 */
#pragma once

#include "gtm/policy/steer_conf.h"

struct planner;
struct fence {
	const struct steer_conf *conf;
	const char *service;
	region_set regions;
};
typedef void (*fence_fn)(const struct fence *fence, void *arg);

/* A geofence also applies to the services of the nested names that it leads to. For those, it
 * includes the regions of all these names. `fn` may get a geofence twice. Errors: -ENOMEM. */
int fences_each(const struct planner *planner, fence_fn fn, void *arg);
