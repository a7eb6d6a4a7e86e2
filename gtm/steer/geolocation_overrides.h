/* SPDX-License-Identifier: Apache-2.0
 *
 * geolocation_overrides: a steered name's `overrides`, which send networks, autonomous systems or
 * places to fixed regions (geolocation routing). Built once, then read-only; any thread.
 */
#pragma once

#include "core/geo/ip_country_map.h"
#include "gtm/proximity/asn_subdivision_map.h"
#include "gtm/proximity/client_net.h"

struct geo_rule {
	const struct prefix *clients;
	size_t n_clients;
	const country_code *countries;
	size_t n_countries;
	struct geo_keys keys[N_GEO_KEY_KINDS];
	bool is_strict;         /* a geofence: its clients get no other region */
	bool is_default;        /* it matches every client */
	const uint8_t *regions; /* indexes, in the order in which they are tried */
	size_t n_regions;
};

struct geo_rules;

/* `list` and `countries` (NULL: no database) must outlive the result. Errors: -ENOMEM. */
int geo_rules_new(const struct geo_rule *list, size_t n, const struct country_map *countries,
		  struct geo_rules **ret_overrides);
/* Makes the routes' `keys` match. A map may be NULL, and must outlive them. Errors: -ENOMEM. */
int geo_rules_set_maps(struct geo_rules *overrides,
		       struct geo_key_map *const maps[N_GEO_KEY_KINDS]);
void geo_rules_free(struct geo_rules *overrides);
const struct geo_rule *geo_rules_list(const struct geo_rules *overrides);
size_t geo_rules_count(const struct geo_rules *overrides);
/* True if the routes have both 0.0.0.0/0 and ::/0. */
bool geo_rules_match_all(const struct geo_rule *list, size_t n);

/* Returns the first route that matches the client, or NULL. `ret_depth` is the shortest prefix
 * length (at most 32 for IPv4) within which all clients get the same result. */
const struct geo_rule *geo_rules_find(const struct geo_rules *overrides,
				      const struct client_net *client, uint8_t *ret_depth);
