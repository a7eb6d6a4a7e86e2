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
#include "core/base/hash.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

enum { V4, V6, N_FAMILIES, MAX_NODES = 64 * 1024 * 1024, MAX_BYTES = 1024 * 1024 * 1024 };

struct prox_map {
	struct snapshot snapshot;
	struct prefix_tree *trees[N_FAMILIES]; /* owned */
	struct buf leaves;
	size_t n_regions, leaf_bytes, n_base;
};

union leaf_buf {
	uint8_t bytes[sizeof(struct prox_leaf) + (size_t)N_RANK_MODES * PROX_MAX_REGIONS];
	struct prox_leaf leaf;
};

struct known_leaf {
	UT_hash_handle hh;
	uint32_t number;
	uint8_t bytes[];
};

struct prox_draft {
	struct prox_map *map; /* owned */
	prefix_part roots[N_FAMILIES];
	struct known_leaf *known; /* in the arena */
	struct arena arena;
	int r;
	/* Arguments for the current leaf_map_fn: */
	const struct prox_map *before;
	const uint8_t *rankings;
	uint16_t pin;
	uint8_t exploring, impaired;
	bool is_reserved, is_avoided;
};

static const struct prox_leaf *leaf_at(const struct prox_map *map, uint32_t number)
{
	return (const void *)(map->leaves.at + number * map->leaf_bytes);
}

static uint32_t n_leaves(const struct prox_map *map)
{
	return (uint32_t)(map->leaves.len / map->leaf_bytes);
}

struct prox_match prox_map_match(const struct prox_map *map, struct span ip)
{
	struct prefix_match found =
		prefix_tree_match(map->trees[ip.len == 4 ? V4 : V6], ip.at, (unsigned)ip.len * 8);

	return (struct prox_match){ leaf_at(map, found.value), found.depth };
}

const struct prox_leaf *prox_map_base(const struct prox_map *map, const struct prox_leaf *leaf)
{
	return leaf_at(map, leaf->base);
}

static void free_prox_map(struct snapshot *snapshot)
{
	struct prox_map *map = CONTAINER_OF(snapshot, struct prox_map, snapshot);

	for (size_t i = 0; i < N_FAMILIES; i++)
		prefix_tree_free(map->trees[i]);
	buf_fini(&map->leaves);
	free(map);
}

struct prox_map *prox_map_ref(struct prox_map *map)
{
	snapshot_ref(&map->snapshot);
	return map;
}

void prox_map_unref(struct prox_map *map)
{
	if (map)
		snapshot_unref(&map->snapshot);
}

/* ---- drafts ---- */

static struct prox_draft *prox_draft_alloc(size_t n_regions)
{
	struct prox_draft *draft = calloc(1, sizeof(*draft));
	struct prox_map *map = calloc(1, sizeof(*map));

	if (!draft || !map) {
		free(draft);
		free(map);
		return NULL;
	}
	snapshot_init(&map->snapshot, free_prox_map);
	buf_init(&map->leaves, MAX_BYTES);
	map->n_regions = n_regions;
	map->leaf_bytes = sizeof(struct prox_leaf) + (N_RANK_MODES * n_regions + 3) / 4 * 4;
	draft->map = map;
	arena_init(&draft->arena, MAX_BYTES);
	for (size_t i = 0; draft->r == 0 && i < N_FAMILIES; i++) {
		draft->roots[i] = prefix_tree_leaf(0);
		draft->r = prefix_tree_new(MAX_NODES, &map->trees[i]);
	}
	return draft;
}

static void draft_set_error(struct prox_draft *draft, int r)
{
	draft->r = draft->r < 0 ? draft->r : r;
}

static void add_leaves(struct prox_draft *draft, const void *leaves, size_t n)
{
	buf_add(&draft->map->leaves, span_of(leaves, n * draft->map->leaf_bytes));
	if (draft->map->leaves.failed)
		draft_set_error(draft, err_new(-ENOMEM));
}

static uint32_t add_unique_leaf(struct prox_draft *draft, const struct prox_leaf *leaf)
{
	size_t len = draft->map->leaf_bytes;
	struct known_leaf *known = arena_take(&draft->arena, sizeof(*known) + len);

	if (!known ||
	    !TABLE_ADD(draft->known, span_of(memcpy(known->bytes, leaf, len), len), known)) {
		draft_set_error(draft, err_new(-ENOMEM));
		return 0;
	}
	known->number = n_leaves(draft->map);
	add_leaves(draft, leaf, 1);
	return known->number;
}

static uint32_t leaf_index(struct prox_draft *draft, const struct prox_leaf *leaf)
{
	size_t len = draft->map->leaf_bytes;
	struct known_leaf *known;

	if (memcmp(leaf, leaf_at(draft->map, leaf->base), len) == 0)
		return leaf->base;
	TABLE_FIND(draft->known, span_of(leaf, len), known);
	return known ? known->number : add_unique_leaf(draft, leaf);
}

typedef uint32_t (*leaf_map_fn)(uint32_t number, void *draft);

static void draft_copy_tree(struct prox_draft *draft, size_t family, const struct prefix_tree *from,
			    leaf_map_fn fn)
{
	if (draft->r == 0)
		draft_set_error(draft, prefix_tree_copy(draft->map->trees[family], from,
							(struct prefix_mapper){ fn, draft },
							&draft->roots[family]));
}

static void draft_map_prefix(struct prox_draft *draft, const struct prefix *where, leaf_map_fn fn)
{
	size_t family = where->len == 4 ? V4 : V6;

	if (draft->r == 0)
		draft_set_error(draft,
				prefix_tree_update(draft->map->trees[family], &draft->roots[family],
						   where->ip, where->bits,
						   (struct prefix_mapper){ fn, draft }));
}

static uint32_t leaf_as_before(uint32_t number, void *arg)
{
	struct prox_draft *draft = arg;

	return number < draft->map->n_base ? number
					   : leaf_index(draft, leaf_at(draft->before, number));
}

int prox_draft_new(const struct prox_map *before, struct prox_draft **ret_draft)
{
	struct prox_draft *draft = prox_draft_alloc(before->n_regions);

	if (!draft)
		return err_new(-ENOMEM);
	draft->before = before;
	draft->map->n_base = before->n_base;
	add_leaves(draft, before->leaves.at, before->n_base);
	for (size_t i = 0; i < N_FAMILIES; i++)
		draft_copy_tree(draft, i, before->trees[i], leaf_as_before);
	*ret_draft = draft;
	return 0;
}

static uint32_t leaf_as_base(uint32_t number, void *arg)
{
	const struct prox_draft *draft = arg;

	return leaf_at(draft->map, number)->base;
}

void prox_draft_clear(struct prox_draft *draft, const struct prefix *where)
{
	draft_map_prefix(draft, where, leaf_as_base);
}

static uint32_t leaf_as_measured(uint32_t number, void *arg)
{
	struct prox_draft *draft = arg;
	union leaf_buf buf;

	memcpy(buf.bytes, leaf_at(draft->map, number), draft->map->leaf_bytes);
	memcpy(buf.leaf.rankings, draft->rankings, N_RANK_MODES * draft->map->n_regions);
	buf.leaf.exploring = draft->exploring;
	buf.leaf.is_known |= draft->is_reserved;
	return leaf_index(draft, &buf.leaf);
}

void prox_draft_set(struct prox_draft *draft, const struct prefix *where, const uint8_t *rankings,
		    uint8_t exploring)
{
	draft->rankings = rankings;
	draft->exploring = exploring;
	draft->is_reserved = client_ip_is_reserved(span_of(where->ip, where->len));
	draft_map_prefix(draft, where, leaf_as_measured);
}

static uint32_t leaf_as_impaired(uint32_t number, void *arg)
{
	struct prox_draft *draft = arg;
	size_t n = draft->map->n_regions;
	union leaf_buf buf;

	memcpy(buf.bytes, leaf_at(draft->map, number), draft->map->leaf_bytes);
	buf.leaf.impaired = draft->impaired;
	buf.leaf.exploring = NO_REGION;
	buf.leaf.is_known |= draft->is_reserved;
	for (size_t mode = 0; draft->is_avoided && mode < N_RANK_MODES; mode++) {
		uint8_t *order = buf.leaf.rankings + mode * n,
			*at = memchr(order, draft->impaired, n);

		MUST(at);
		memmove(at, at + 1, (size_t)(order + n - 1 - at));
		order[n - 1] = draft->impaired;
	}
	return leaf_index(draft, &buf.leaf);
}

void prox_draft_impair(struct prox_draft *draft, const struct prefix *where, uint8_t region,
		       bool is_avoided)
{
	draft->impaired = region;
	draft->is_avoided = is_avoided;
	draft->is_reserved = client_ip_is_reserved(span_of(where->ip, where->len));
	draft_map_prefix(draft, where, leaf_as_impaired);
}

int prox_draft_end(struct prox_draft *draft, struct prox_map **ret_map)
{
	int r = draft->r;

	for (size_t i = 0; r == 0 && i < N_FAMILIES; i++)
		r = prefix_tree_finish(draft->map->trees[i], draft->roots[i]);
	if (r == 0)
		*ret_map = TAKE(draft->map);
	prox_map_unref(draft->map);
	TABLE_CLEAR(draft->known);
	arena_fini(&draft->arena);
	free(draft);
	return err_pass(r);
}

/* ---- the first map ---- */

/* NULL: the configured order. */
static void add_base_leaf(struct prox_draft *draft, const uint8_t *order)
{
	union leaf_buf buf = { .bytes = { 0 } };
	size_t n = draft->map->n_regions;

	buf.leaf.base = n_leaves(draft->map);
	buf.leaf.exploring = buf.leaf.impaired = NO_REGION;
	buf.leaf.is_known = order != NULL;
	for (size_t i = 0; i < n; i++) {
		buf.leaf.rankings[RANK_BY_ALL * n + i] = order ? order[i] : (uint8_t)i;
		buf.leaf.rankings[RANK_BY_LATENCY * n + i] = (uint8_t)i;
	}
	add_leaves(draft, buf.bytes, 1);
}

static uint32_t leaf_as_located(uint32_t order, void *arg)
{
	(void)arg;
	return order == PREFIX_TREE_NONE ? 0 : order + 1;
}

static uint32_t leaf_as_pinned(uint32_t number, void *arg)
{
	struct prox_draft *draft = arg;
	union leaf_buf buf;

	memcpy(buf.bytes, leaf_at(draft->map, number), draft->map->leaf_bytes);
	if (buf.leaf.pin)
		return number;
	buf.leaf.pin = draft->pin;
	return leaf_index(draft, &buf.leaf);
}

/* ---- the baseline ---- */

static void rank_neighbours(struct geo_baseline *baseline, size_t from)
{
	double km[PROX_MAX_REGIONS];
	uint8_t order[PROX_MAX_REGIONS], *next = baseline->neighbours[from];

	place_distances_km(baseline->places[from], baseline->places, baseline->n_regions, km);
	place_order(km, baseline->n_regions, order);
	*next++ = (uint8_t)from;
	for (size_t i = 0; i < baseline->n_regions; i++) {
		baseline->km[from][i] = (float)km[i];
		if (order[i] != from)
			*next++ = order[i];
	}
}

static uint64_t baseline_fingerprint(const struct geo_baseline *baseline)
{
	uint64_t fingerprint = (baseline->geo ? geo_trees(baseline->geo).fingerprint : 0) +
			       baseline->ranks_by_latency;

	fingerprint = hash_fixed(span_of(baseline->conf, sizeof(*baseline->conf)), fingerprint);
	for (size_t i = 0; i < baseline->n_regions; i++) {
		const double place[] = { baseline->places[i].latitude,
					 baseline->places[i].longitude };

		fingerprint = hash_fixed(span_str(baseline->names[i]), fingerprint);
		fingerprint = hash_fixed(
			span_of(place, baseline->places[i].known ? sizeof(place) : 0), fingerprint);
	}
	for (const struct prox_pin *pin = baseline->pins;
	     pin && pin < baseline->pins + baseline->n_pins; pin++)
		fingerprint = hash_fixed(
			span_of(pin->clients, pin->n_clients * sizeof(*pin->clients)), fingerprint);
	return fingerprint;
}

int baseline_init(struct geo_baseline *baseline)
{
	const struct prox_pin *pins = baseline->pins;
	size_t n_regions = baseline->n_regions;

	MUST(n_regions <= PROX_MAX_REGIONS && baseline->n_pins <= UINT16_MAX);
	for (size_t i = 0; i < n_regions; i++)
		rank_neighbours(baseline, i);
	baseline->fingerprint = baseline_fingerprint(baseline);
	struct prox_draft *draft = prox_draft_alloc(n_regions);
	if (!draft)
		return err_new(-ENOMEM);

	add_base_leaf(draft, NULL);
	if (baseline->geo) {
		const struct geo_trees trees = geo_trees(baseline->geo);

		for (size_t i = 0; i < trees.n_rankings; i++)
			add_base_leaf(draft, trees.rankings + i * n_regions);
		draft_copy_tree(draft, V4, trees.v4, leaf_as_located);
		draft_copy_tree(draft, V6, trees.v6, leaf_as_located);
	}
	for (size_t i = 0; i < baseline->n_pins; i++) {
		draft->pin = (uint16_t)(i + 1);
		for (size_t k = 0; k < pins[i].n_clients; k++)
			draft_map_prefix(draft, &pins[i].clients[k], leaf_as_pinned);
	}
	struct prox_map *map = draft->map;
	map->n_base = n_leaves(map);
	for (uint32_t i = 0; i < map->n_base; i++)
		((struct prox_leaf *)(void *)(map->leaves.at + i * map->leaf_bytes))->base = i;
	return err_pass(prox_draft_end(draft, &baseline->map));
}

void baseline_fini(struct geo_baseline *baseline)
{
	prox_map_unref(baseline->map);
	baseline->map = NULL;
}

uint8_t baseline_region(const struct geo_baseline *baseline, struct span name)
{
	for (size_t i = 0; i < baseline->n_regions; i++) {
		if (span_eq(span_str(baseline->names[i]), name))
			return (uint8_t)i;
	}
	return NO_REGION;
}
