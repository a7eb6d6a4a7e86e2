/* SPDX-License-Identifier: Apache-2.0
 *
 * current_pool: finds the pool to which the worker's current configuration sends a request that may
 * have been routed before a reload. The worker's thread.
 */
#pragma once

#include "edge/fetch/worker_context.h"

/* How a request was routed, in its own configuration. Zero: it named its pool directly. */
struct fetch_route {
	const struct service *service;
	const struct route *route;
	struct span path; /* as the routes saw it */
	struct span host, listener;
};

struct current_pool {
	struct worker_pool *pool; /* in `config`; NULL: none */
	/* The request, as it was admitted and rewritten, is also right for `pool`. */
	bool accepts_request;
};

/* `name` is that of the pool which the request has used so far. */
struct current_pool current_pool_find(const struct worker_config *config,
				      const struct fetch_route *from, const char *name);
