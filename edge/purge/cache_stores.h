/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_stores: opens, resizes and releases the cache stores of a configuration. Control thread.
 */
#pragma once

#include "edge/conf/compiled.h"

/* Opens new disks, and applies the sizes. Call before the workers get the stores. */
void cache_stores_apply(const struct edge_config *config, int64_t now_s);
/* Unlocks the disks that `next` lacks, for a later store or process. `next` NULL: all. */
void cache_stores_release(const struct edge_config *config, const struct edge_config *next);
/* Whether a route of the service, or of any service, shares its cache with other edges. */
bool service_shares_cache(const struct service_conf *service);
bool edge_shares_cache(const struct edge_conf *edge);
