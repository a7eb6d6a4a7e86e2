/* SPDX-License-Identifier: Apache-2.0
 *
 * asn_subdivision_map: a group has several keys if rules name both a subdivision and one inside it.
 */
#include "gtm/proximity/asn_subdivision_map.h"

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/obj.h"

struct key_group {
	uint32_t keys[GEO_SUBDIVISION_LEVELS]; /* 0: none */
};

struct geo_key_map {
	enum geo_key_kind key_kind;
	bool has_kind;
	struct geo_keys wanted;      /* sorted; only while the trees are built */
	struct buf groups;           /* of struct key_group */
	struct prefix_tree *v4, *v6; /* owned */
};

static int compare_geo_keys(const void *left, const void *right)
{
	const uint32_t *a = left, *b = right;

	return (*a > *b) - (*a < *b);
}

static const struct key_group *key_groups(const struct geo_key_map *map)
{
	return (const void *)map->groups.at;
}

size_t geo_key_map_n_groups(const struct geo_key_map *map)
{
	return map->groups.len / sizeof(struct key_group);
}

static int group_of_record(const struct geo_record *record, void *arg, uint32_t *ret_value)
{
	struct geo_key_map *map = arg;
	struct key_group all = { { record->asn } }, group = { { 0 } };
	size_t n_keys = 0, index = 0;

	if (map->key_kind == GEO_KEY_SUBDIVISION)
		memcpy(all.keys, record->subdivisions, sizeof(all.keys));
	for (size_t i = 0; i < ARRAY_LEN(all.keys); i++) {
		map->has_kind |= all.keys[i] != 0;
		if (bsearch(&all.keys[i], map->wanted.at, map->wanted.n, sizeof(uint32_t),
			    compare_geo_keys))
			group.keys[n_keys++] = all.keys[i];
	}
	*ret_value = PREFIX_TREE_NONE;
	if (n_keys == 0)
		return 0;
	size_t n_groups = geo_key_map_n_groups(map);
	while (index < n_groups && memcmp(&key_groups(map)[index], &group, sizeof(group)) != 0)
		index++;
	if (index == n_groups)
		buf_add(&map->groups, span_of(&group, sizeof(group)));
	*ret_value = (uint32_t)index;
	return map->groups.failed ? err_new(-ENOMEM) : 0;
}

static int build_key_trees(struct geo_key_map *map, const struct geography_conf *source,
			   const char **ret_why)
{
	struct geo_db *db;
	int r = geo_db_open(source, &db, ret_why);

	if (r < 0)
		return err_pass(r);
	*ret_why = "it is damaged, or has too many networks";
	r = geo_db_to_tree(db, true, group_of_record, map, &map->v4);
	if (r == 0)
		r = geo_db_to_tree(db, false, group_of_record, map, &map->v6);
	geo_db_close(db);
	return err_pass(r);
}

int geo_key_map_new(const struct geography_conf *source, enum geo_key_kind kind,
		    struct geo_keys wanted, struct geo_key_map **ret_map, const char **ret_why)
{
	CLEANUP(free_drop) uint32_t *sorted = calloc(wanted.n + 1, sizeof(*sorted));
	struct geo_key_map *map = sorted ? calloc(1, sizeof(*map)) : NULL;

	*ret_why = "out of memory";
	if (!map)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < wanted.n; i++)
		sorted[i] = wanted.at[i];
	qsort(sorted, wanted.n, sizeof(*sorted), compare_geo_keys);
	map->key_kind = kind;
	map->wanted = (struct geo_keys){ sorted, wanted.n };
	buf_init(&map->groups, PREFIX_TREE_MAX_VALUE);
	int r = build_key_trees(map, source, ret_why);
	map->wanted = (struct geo_keys){ NULL, 0 };
	if (r < 0) {
		geo_key_map_free(map);
		return err_pass(r);
	}
	*ret_map = map;
	return 0;
}

void geo_key_map_free(struct geo_key_map *map)
{
	if (!map)
		return;
	prefix_tree_free(map->v4);
	prefix_tree_free(map->v6);
	buf_fini(&map->groups);
	free(map);
}

bool geo_key_map_has_kind(const struct geo_key_map *map)
{
	return map->has_kind;
}

bool geo_key_map_group_has(const struct geo_key_map *map, size_t group, struct geo_keys any_of)
{
	const uint32_t *keys = key_groups(map)[group].keys;

	for (size_t level = 0; level < GEO_SUBDIVISION_LEVELS && keys[level]; level++) {
		for (size_t i = 0; i < any_of.n; i++) {
			if (any_of.at[i] == keys[level])
				return true;
		}
	}
	return false;
}

bool geo_key_map_has(const struct geo_key_map *map, uint32_t key)
{
	for (size_t i = 0; i < geo_key_map_n_groups(map); i++) {
		if (geo_key_map_group_has(map, i, (struct geo_keys){ &key, 1 }))
			return true;
	}
	return false;
}

struct prefix_match geo_key_map_match(const struct geo_key_map *map, struct span ip)
{
	return prefix_tree_match(ip.len == 4 ? map->v4 : map->v6, ip.at, (unsigned)ip.len * 8);
}
