/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_stores: a store that a reload keeps is the same object in both configurations.
 */
#include "edge/purge/cache_stores.h"

void cache_stores_apply(const struct edge_config *config, int64_t now_s)
{
	for (size_t i = 0; i < config->edge->n_stores; i++) {
		cache_open_disk(config->caches[i], &config->edge->stores[i], now_s);
		cache_set_conf(config->caches[i], &config->edge->stores[i]);
	}
}

void cache_stores_release(const struct edge_config *config, const struct edge_config *next)
{
	for (size_t i = 0; i < config->edge->n_stores; i++) {
		bool is_kept = false;

		for (size_t k = 0; next && k < next->edge->n_stores; k++)
			is_kept |= next->caches[k] == config->caches[i];
		if (!is_kept)
			cache_release_disk(config->caches[i]);
	}
}

bool service_shares_cache(const struct service_conf *service)
{
	for (size_t i = 0; i < service->n_routes; i++) {
		if (cache_is_shared(&service->routes[i].cache))
			return true;
	}
	return false;
}

bool edge_shares_cache(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		if (service_shares_cache(&edge->services[i]))
			return true;
	}
	return false;
}
