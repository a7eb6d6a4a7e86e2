/* SPDX-License-Identifier: Apache-2.0
 *
 * proximity_map: leaves are deduplicated in one array, so that the tree merges adjacent networks
 * with the same ranking and ECS scopes stay wide. The leaves of the first map, the *base*, keep
 * their indexes; the others are renumbered in each map, which drops the unused ones.
 */
#include "gtm/proximity/proximity_map.h"

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

enum { V4, V6, N_FAMILIES, MAX_NODES = 64 * 1024 * 1024, MAX_BYTES = 1024 * 1024 * 1024 };

struct near_map {
	struct snapshot snapshot;
	struct prefix_tree *trees[N_FAMILIES]; /* owned */
	struct buf leaves;
	size_t n_regions, leaf_bytes, n_base;
};

union leaf_room {
	uint8_t bytes[sizeof(struct near_leaf) + (size_t)N_NEAR_WAYS * NEAR_MAX_REGIONS];
	struct near_leaf leaf;
};

struct known_leaf {
	UT_hash_handle hh;
	uint32_t number;
	uint8_t bytes[];
};

struct near_draft {
	struct near_map *map; /* owned */
	prefix_part roots[N_FAMILIES];
	struct known_leaf *known; /* in the arena */
	struct arena arena;
	int r;
	/* Arguments for the current leaf_map_fn: */
	const struct near_map *before;
	const uint8_t *orders;
	uint16_t pin;
	uint8_t trial;
	bool is_reserved;
};

static const struct near_leaf *leaf_at(const struct near_map *map, uint32_t number)
{
	return (const void *)(map->leaves.at + number * map->leaf_bytes);
}

static uint32_t n_leaves(const struct near_map *map)
{
	return (uint32_t)(map->leaves.len / map->leaf_bytes);
}

struct near_match near_map_match(const struct near_map *map, struct span ip)
{
	struct prefix_match found =
		prefix_tree_match(map->trees[ip.len == 4 ? V4 : V6], ip.at, (unsigned)ip.len * 8);

	return (struct near_match){ leaf_at(map, found.value), found.depth };
}

static void free_map(struct snapshot *snapshot)
{
	struct near_map *map = CONTAINER_OF(snapshot, struct near_map, snapshot);

	for (size_t i = 0; i < N_FAMILIES; i++)
		prefix_tree_free(map->trees[i]);
	buf_fini(&map->leaves);
	free(map);
}

struct near_map *near_map_ref(struct near_map *map)
{
	snapshot_ref(&map->snapshot);
	return map;
}

void near_map_unref(struct near_map *map)
{
	if (map)
		snapshot_unref(&map->snapshot);
}

/* ---- drafts --------------------------------------------------------------------------------- */

static struct near_draft *draft_new(size_t n_regions)
{
	struct near_draft *draft = calloc(1, sizeof(*draft));
	struct near_map *map = calloc(1, sizeof(*map));

	if (!draft || !map) {
		free(draft);
		free(map);
		return NULL;
	}
	snapshot_init(&map->snapshot, free_map);
	buf_init(&map->leaves, MAX_BYTES);
	map->n_regions = n_regions;
	map->leaf_bytes = sizeof(struct near_leaf) + (N_NEAR_WAYS * n_regions + 3) / 4 * 4;
	draft->map = map;
	arena_init(&draft->arena, MAX_BYTES);
	for (size_t i = 0; draft->r == 0 && i < N_FAMILIES; i++) {
		draft->roots[i] = prefix_tree_leaf(0);
		draft->r = prefix_tree_new(MAX_NODES, &map->trees[i]);
	}
	return draft;
}

static void note(struct near_draft *draft, int r)
{
	draft->r = draft->r < 0 ? draft->r : r;
}

static void add_leaves(struct near_draft *draft, const void *leaves, size_t n)
{
	buf_add(&draft->map->leaves, span_of(leaves, n * draft->map->leaf_bytes));
	if (draft->map->leaves.failed)
		note(draft, err_new(-ENOMEM));
}

static uint32_t add_known(struct near_draft *draft, const struct near_leaf *leaf)
{
	size_t len = draft->map->leaf_bytes;
	struct known_leaf *known = arena_take(&draft->arena, sizeof(*known) + len);

	if (!known ||
	    !TABLE_ADD(draft->known, span_of(memcpy(known->bytes, leaf, len), len), known)) {
		note(draft, err_new(-ENOMEM));
		return 0;
	}
	known->number = n_leaves(draft->map);
	add_leaves(draft, leaf, 1);
	return known->number;
}

static uint32_t number_of(struct near_draft *draft, const struct near_leaf *leaf)
{
	size_t len = draft->map->leaf_bytes;
	struct known_leaf *known;

	if (memcmp(leaf, leaf_at(draft->map, leaf->base), len) == 0)
		return leaf->base;
	TABLE_FIND(draft->known, span_of(leaf, len), known);
	return known ? known->number : add_known(draft, leaf);
}

typedef uint32_t (*brush_fn)(uint32_t number, void *draft);

static void copy(struct near_draft *draft, size_t family, const struct prefix_tree *from,
		 brush_fn fn)
{
	if (draft->r == 0)
		note(draft,
		     prefix_tree_copy(draft->map->trees[family], from,
				      (struct prefix_brush){ fn, draft }, &draft->roots[family]));
}

static void paint(struct near_draft *draft, const struct prefix *where, brush_fn fn)
{
	size_t family = where->len == 4 ? V4 : V6;

	if (draft->r == 0)
		note(draft,
		     prefix_tree_paint(draft->map->trees[family], &draft->roots[family], where->ip,
				       where->bits, (struct prefix_brush){ fn, draft }));
}

static uint32_t as_before(uint32_t number, void *arg)
{
	struct near_draft *draft = arg;

	return number < draft->map->n_base ? number
					   : number_of(draft, leaf_at(draft->before, number));
}

int near_draft_new(const struct near_map *before, struct near_draft **ret_draft)
{
	struct near_draft *draft = draft_new(before->n_regions);

	if (!draft)
		return err_new(-ENOMEM);
	draft->before = before;
	draft->map->n_base = before->n_base;
	add_leaves(draft, before->leaves.at, before->n_base);
	for (size_t i = 0; i < N_FAMILIES; i++)
		copy(draft, i, before->trees[i], as_before);
	*ret_draft = draft;
	return 0;
}

static uint32_t as_base(uint32_t number, void *arg)
{
	const struct near_draft *draft = arg;

	return leaf_at(draft->map, number)->base;
}

void near_draft_clear(struct near_draft *draft, const struct prefix *where)
{
	paint(draft, where, as_base);
}

static uint32_t as_measured(uint32_t number, void *arg)
{
	struct near_draft *draft = arg;
	union leaf_room room;

	memcpy(room.bytes, leaf_at(draft->map, number), draft->map->leaf_bytes);
	memcpy(room.leaf.orders, draft->orders, N_NEAR_WAYS * draft->map->n_regions);
	room.leaf.trial = draft->trial;
	room.leaf.is_known |= draft->is_reserved;
	return number_of(draft, &room.leaf);
}

void near_draft_paint(struct near_draft *draft, const struct prefix *where, const uint8_t *orders,
		      uint8_t trial)
{
	draft->orders = orders;
	draft->trial = trial;
	draft->is_reserved = client_ip_is_reserved(span_of(where->ip, where->len));
	paint(draft, where, as_measured);
}

int near_draft_end(struct near_draft *draft, struct near_map **ret_map)
{
	int r = draft->r;

	for (size_t i = 0; r == 0 && i < N_FAMILIES; i++)
		r = prefix_tree_finish(draft->map->trees[i], draft->roots[i]);
	if (r == 0)
		*ret_map = TAKE(draft->map);
	near_map_unref(draft->map);
	TABLE_CLEAR(draft->known);
	arena_fini(&draft->arena);
	free(draft);
	return err_pass(r);
}

/* ---- the first map -------------------------------------------------------------------------- */

/* NULL: the configured order. */
static void add_place(struct near_draft *draft, const uint8_t *order)
{
	union leaf_room room = { .bytes = { 0 } };
	size_t n = draft->map->n_regions;

	room.leaf.base = n_leaves(draft->map);
	room.leaf.trial = NO_REGION;
	room.leaf.is_known = order != NULL;
	for (size_t i = 0; i < n; i++) {
		room.leaf.orders[NEAR_BY_ALL * n + i] = order ? order[i] : (uint8_t)i;
		room.leaf.orders[NEAR_BY_LATENCY * n + i] = (uint8_t)i;
	}
	add_leaves(draft, room.bytes, 1);
}

static uint32_t as_located(uint32_t order, void *arg)
{
	(void)arg;
	return order == PREFIX_TREE_NONE ? 0 : order + 1;
}

static uint32_t as_pinned(uint32_t number, void *arg)
{
	struct near_draft *draft = arg;
	union leaf_room room;

	memcpy(room.bytes, leaf_at(draft->map, number), draft->map->leaf_bytes);
	if (room.leaf.pin)
		return number;
	room.leaf.pin = draft->pin;
	return number_of(draft, &room.leaf);
}

int near_map_new(const struct geo_ranking *geo, size_t n_regions, const struct near_pin *pins,
		 size_t n_pins, struct near_map **ret_map)
{
	MUST(n_regions <= NEAR_MAX_REGIONS && n_pins <= UINT16_MAX);
	struct near_draft *draft = draft_new(n_regions);
	if (!draft)
		return err_new(-ENOMEM);

	add_place(draft, NULL);
	if (geo) {
		const struct geo_folded folded = geo_folded(geo);

		for (size_t i = 0; i < folded.n_orders; i++)
			add_place(draft, folded.orders + i * n_regions);
		copy(draft, V4, folded.v4, as_located);
		copy(draft, V6, folded.v6, as_located);
	}
	for (size_t i = 0; i < n_pins; i++) {
		draft->pin = (uint16_t)(i + 1);
		for (size_t k = 0; k < pins[i].n_clients; k++)
			paint(draft, &pins[i].clients[k], as_pinned);
	}
	struct near_map *map = draft->map;
	map->n_base = n_leaves(map);
	for (uint32_t i = 0; i < map->n_base; i++)
		((struct near_leaf *)(void *)(map->leaves.at + i * map->leaf_bytes))->base = i;
	return err_pass(near_draft_end(draft, ret_map));
}
