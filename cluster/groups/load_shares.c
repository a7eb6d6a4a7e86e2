/* SPDX-License-Identifier: Apache-2.0
 *
 * load_shares: divides each large region's total load among its live edges in a view, by capacity.
 * The edges of a region with equal service reports form a *class* and share one array of services,
 * so the cost grows with the sum of edges and services, not with their product.
 */
#include "cluster/groups/groups_priv.h"

/* Capacity that is handed out in consecutive shares. */
struct load_pool {
	uint64_t capacity, used;
	uint32_t end; /* of the last share */
};

struct region_load {
	const struct load_fact *total; /* NULL: none has arrived */
	struct view_member *first;     /* it gets the statistics, which cannot be divided */
	const struct view_member *self;
	size_t n_edges;
	uint32_t least_rps; /* the lowest capacity that an edge has set; 0: none has */
	struct load_pool edges;
	struct load_pool services[FACT_LOAD_SERVICES]; /* indexed like `total` */
	UT_hash_handle hh;
};

struct edge_class {
	uint64_t key;
	struct region_load *region;
	const struct view_member *sample;
	struct view_service *services; /* with the load of the whole class */
	size_t n_without_capacity;
	struct load_pool edges;
	UT_hash_handle hh;
};

struct load_division {
	const struct groups *groups;
	struct view *view;
	const struct view_member *self; /* it keeps its exact load */
	struct arena arena;
	struct region_load *regions;
	struct edge_class *classes;
	struct edge_class **class_of; /* for each member; NULL: it is not a live edge */
	/* A direct-mapped cache, by the address of the region's name, which most edges share. */
	struct recent_class {
		const char *region;
		uint64_t services_hash;
		struct edge_class *class;
	} recent[256];
};

/* The weight in DNS answers. */
static uint64_t load_weight(const struct region_load *region, uint32_t capacity_rps)
{
	return capacity_rps ?: MAX(region->least_rps, 1U);
}

/* Rounds up, so that the last share ends at LOAD_SHARE_ALL and an even split is exact. */
static struct load_share take_load_share(struct load_pool *pool, uint64_t capacity)
{
	uint32_t from = pool->end;

	pool->used += capacity;
	pool->end = (uint32_t)((double)pool->used / (double)pool->capacity * LOAD_SHARE_ALL) +
		    (pool->used < pool->capacity);
	return (struct load_share){ from, pool->end };
}

static bool is_load_divided(const struct region_load *region)
{
	return region->total && region->n_edges > GROUPS_GATEWAYS;
}

/* ---- classes; NULL and false: out of memory ---- */

static struct region_load *region_load_find(struct region_load *table, const char *name)
{
	struct region_load *region;

	TABLE_FIND(table, span_str(name), region);
	return region;
}

static struct region_load *region_load_get(struct load_division *division, struct view_member *edge)
{
	struct region_load *region = region_load_find(division->regions, edge->region);

	if (region)
		return region;
	region = ARENA_NEW(&division->arena, struct region_load);
	if (!region)
		return NULL;
	region->total = load_report_total(division->groups, edge->region);
	region->first = edge;
	return TABLE_ADD(division->regions, span_str(edge->region), region) ? region : NULL;
}

static struct edge_class *edge_class_find(struct edge_class *table, uint64_t key)
{
	struct edge_class *class;

	TABLE_FIND(table, span_of(&key, sizeof(key)), class);
	return class;
}

static struct edge_class *edge_class_get(struct load_division *division, struct view_member *edge)
{
	uint64_t key = hash_fixed(span_str(edge->region), edge->services_hash);
	struct edge_class *class = edge_class_find(division->classes, key);

	if (class)
		return class;
	struct region_load *region = region_load_get(division, edge);
	class = region ? ARENA_NEW(&division->arena, struct edge_class) : NULL;
	if (!class)
		return NULL;
	*class = (struct edge_class){ .key = key, .region = region, .sample = edge };
	return TABLE_ADD(division->classes, span_of(&class->key, sizeof(key)), class) ? class
										      : NULL;
}

static bool classify_edges(struct load_division *division)
{
	for (size_t i = 0; i < division->view->n_members; i++) {
		struct view_member *edge = &division->view->members[i];
		struct recent_class *recent = &division->recent[view_region_slot(edge)];

		view_prefetch(division->view, i);
		if (!(edge->roles & ROLE_EDGE) || !member_is_live(edge->state))
			continue;
		if (recent->region != edge->region || recent->services_hash != edge->services_hash)
			*recent = (struct recent_class){ edge->region, edge->services_hash,
							 edge_class_get(division, edge) };
		struct edge_class *class = recent->class;
		if (!class)
			return false;
		division->class_of[i] = class;
		class->region->n_edges++;
		if (edge->capacity_rps)
			class->region->least_rps =
				MIN(class->region->least_rps ?: UINT32_MAX, edge->capacity_rps);
		if (edge == division->self) {
			class->region->self = edge;
			continue;
		}
		class->edges.capacity += edge->capacity_rps;
		class->n_without_capacity += !edge->capacity_rps;
	}
	return true;
}

/* ---- shares ---- */

static uint32_t share_of_rest(struct load_share share, uint32_t total, uint32_t own)
{
	return load_share_of(share, total - MIN(total, own));
}

static void add_class_capacity(struct edge_class *class)
{
	struct region_load *region = class->region;

	class->edges.capacity += class->n_without_capacity * load_weight(region, 0);
	region->edges.capacity += class->edges.capacity;
	for (size_t i = 0; i < class->sample->n_services; i++) {
		size_t at = load_fact_find_key(region->total, class->sample->services[i].key);

		if (at < region->total->n_services)
			region->services[at].capacity += class->edges.capacity;
	}
}

static bool assign_class_load(struct view *view, struct edge_class *class)
{
	struct region_load *region = class->region;

	class->services = view_services(view, class->sample->n_services);
	for (size_t i = 0; class->services && i < class->sample->n_services; i++) {
		struct view_service *service = &class->services[i];

		*service = class->sample->services[i];
		service->load_rps = 0;
		size_t at = load_fact_find_key(region->total, service->key);
		if (at == region->total->n_services)
			continue;
		const struct view_service *own =
			region->self ? view_service_by_name(region->self, service->name) : NULL;
		service->load_rps =
			share_of_rest(take_load_share(&region->services[at], class->edges.capacity),
				      region->total->services_rps[at], own ? own->load_rps : 0);
	}
	return class->services != NULL;
}

static void assign_edge_load(struct view *view, struct edge_class *class, struct view_member *edge)
{
	struct region_load *region = class->region;
	const struct load_fact *total = region->total;
	const struct view_member *self = region->self;

	if (edge == region->first || !edge->is_indirect) {
		edge->traffic = edge == region->first ? total->traffic : (struct traffic){ 0 };
		edge->errors = edge == region->first ? view_errors(view, &total->errors) : NULL;
		edge->details_id = 0;
	}
	if (edge == self)
		return;
	const struct load_share share =
		take_load_share(&region->edges, load_weight(region, edge->capacity_rps));
	edge->load_rps =
		share_of_rest(share, total->requests_per_second, self ? self->load_rps : 0);
	edge->open_connections =
		share_of_rest(share, total->open_connections, self ? self->open_connections : 0);
	edge->busy_permille = total->busy_permille;
	edge->load_is_share = true;
	edge->services = class->services;
	edge->services_share =
		take_load_share(&class->edges, load_weight(region, edge->capacity_rps));
}

static bool assign_all_loads(struct load_division *division)
{
	struct view *view = division->view;
	struct edge_class *class, *next;

	TABLE_FOREACH (division->classes, class, next) {
		if (is_load_divided(class->region))
			add_class_capacity(class);
	}
	TABLE_FOREACH (division->classes, class, next) {
		if (is_load_divided(class->region) && class->edges.capacity &&
		    !assign_class_load(view, class))
			return false;
	}
	for (size_t i = 0; i < view->n_members; i++) {
		class = division->class_of[i];
		view_prefetch(view, i);
		if (class && is_load_divided(class->region))
			assign_edge_load(view, class, &view->members[i]);
	}
	return true;
}

bool load_shares_assign(const struct groups *groups, struct view *view)
{
	if (!groups->totals)
		return true;
	struct load_division division = {
		.groups = groups,
		.view = view,
		.self = view_member_by_id(view, &view->self),
		.class_of = calloc(view->n_members + 1, sizeof(struct edge_class *)),
	};

	arena_init(&division.arena, GROUPS_SCRATCH_BYTES);
	bool ok = division.class_of && classify_edges(&division) && assign_all_loads(&division);
	TABLE_CLEAR(division.classes);
	TABLE_CLEAR(division.regions);
	arena_fini(&division.arena);
	free(division.class_of);
	return ok;
}
