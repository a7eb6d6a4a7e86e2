/* SPDX-License-Identifier: Apache-2.0
 *
 * asn_subdivision_map: maps a client's address to its autonomous system or its subdivisions
 * (*keys*). It keeps only the keys that rules name, so the trees stay small and ECS scopes stay
 * wide. Networks with the same keys form a *group*. Built once, then read-only; any thread.
 */
#pragma once

#include "core/conf/common_conf.h"
#include "core/geo/mmdb_parse.h"

enum geo_key_kind { GEO_KEY_ASN, GEO_KEY_SUBDIVISION, N_GEO_KEY_KINDS };

struct geo_keys { /* ASNs, or results of geo_subdivision_parse(); never 0 */
	const uint32_t *at;
	size_t n;
};

struct geo_key_map;

/* Blocks while it reads the database, and borrows nothing. Errors: -ENOENT, -EINVAL, -ENOMEM;
 * *ret_why is then a static message. */
int geo_key_map_new(const struct geography_conf *source, enum geo_key_kind kind,
		    struct geo_keys wanted, struct geo_key_map **ret_map, const char **ret_why);
void geo_key_map_free(struct geo_key_map *map); /* accepts NULL */

/* False if no record has a key of this kind, wanted or not. */
bool geo_key_map_has_kind(const struct geo_key_map *map);
/* True if a record has this wanted key. */
bool geo_key_map_has(const struct geo_key_map *map, uint32_t key);

size_t geo_key_map_n_groups(const struct geo_key_map *map);
bool geo_key_map_group_has(const struct geo_key_map *map, size_t group, struct geo_keys any_of);
/* `ip` has 4 or 16 bytes. The value is a group, or PREFIX_TREE_NONE. */
struct prefix_match geo_key_map_match(const struct geo_key_map *map, struct span ip);
