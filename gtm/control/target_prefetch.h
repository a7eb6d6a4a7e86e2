/* SPDX-License-Identifier: Apache-2.0
 *
 * target_prefetch: resolves the host names that a configuration adds as targets of ALIAS records
 * and endpoints, before it is served. One thread at a time.
 */
#pragma once

#include "gtm/conf/compiled.h"
#include "gtm/control/alias_endpoint_targets.h"

/* The caller sets the first three fields, and zeroes the others. */
struct target_prefetch {
	struct target_set *known; /* a reference to the served targets */
	bool may_refuse;
	bool is_trial;     /* of a rollout: any new target must resolve, not only a replacement */
	struct loop *loop; /* owned, like the cache that runs on it; NULL: not run */
	struct target_cache *cache;
};

/* Blocks for up to 5 s. `served` are the zones in use. Returns a gtm_config outcome, with the
 * reason in `errors`, or -errno. */
int target_prefetch_run(struct target_prefetch *prefetch, const struct gtm_config *config,
			const struct zone_set *served, struct buf *errors);
void target_prefetch_fini(struct target_prefetch *prefetch); /* accepts a zeroed one */
