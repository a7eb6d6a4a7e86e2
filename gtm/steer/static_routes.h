/* SPDX-License-Identifier: Apache-2.0
 *
 * static_routes: a steered name's `overrides`, which send networks or countries to fixed regions
 * (geolocation routing). Built once, then read-only; any thread.
 */
#pragma once

#include "core/geo/country_map.h"
#include "gtm/proximity/client_subnet.h"

struct steer_override {
	const struct prefix *clients;
	size_t n_clients;
	const country_code *countries;
	size_t n_countries;
	const uint8_t *regions; /* indexes, in the order in which they are tried */
	size_t n_regions;
};

struct steer_overrides;

/* `list` and `countries` (NULL: no database) must outlive the result. Errors: -ENOMEM. */
int steer_overrides_new(const struct steer_override *list, size_t n,
			const struct country_map *countries,
			struct steer_overrides **ret_overrides);
void steer_overrides_free(struct steer_overrides *overrides);
const struct steer_override *steer_overrides_list(const struct steer_overrides *overrides);

/* Returns the first route that matches the client, or NULL. `ret_depth` is the shortest prefix
 * length (at most 32 for IPv4) within which all clients get the same result. */
const struct steer_override *steer_overrides_find(const struct steer_overrides *overrides,
						  const struct client_net *client,
						  uint8_t *ret_depth);
