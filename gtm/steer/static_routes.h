/* SPDX-License-Identifier: Apache-2.0
 *
 * static_routes: clients of some networks or countries go where the configuration says, whatever is
 * nearest. Made once, then only read: any thread.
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

/* `list` and `countries` (NULL: nobody knows any) are borrowed for its life. Errors: -ENOMEM. */
int steer_overrides_new(const struct steer_override *list, size_t n,
			const struct country_map *countries,
			struct steer_overrides **ret_overrides);
void steer_overrides_free(struct steer_overrides *overrides); /* NULL is fine */
const struct steer_override *steer_overrides_list(const struct steer_overrides *overrides);

/* The first of the list that holds for the client; NULL: none. `ret_depth`: the shortest prefix
 * around it in which that is so for all, in the family's own counting. */
const struct steer_override *steer_overrides_find(const struct steer_overrides *overrides,
						  const struct client_net *client,
						  uint8_t *ret_depth);
