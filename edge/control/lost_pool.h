/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_pool: finds the pool for which a reload is refused, because traffic that is served now would
 * go to a pool without addresses. Control thread.
 */
#pragma once

#include "edge/conf/edge_env.h"
#include "edge/origin/origin_watch.h"

/* `watch` is staged for `config`. NULL: the reload may take effect. */
const struct pool_conf *lost_pool_find(const struct edge_env *env, const struct edge_config *config,
				       const struct origin_watch *watch);
