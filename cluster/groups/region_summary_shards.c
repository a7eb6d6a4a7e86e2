/* SPDX-License-Identifier: Apache-2.0
 *
 * region_summary_shards: the summary of a region with too many services to name on every page. A
 * hash of its name assigns each service to one page. That page's slice gives the service's health
 * at every edge of the region, and edges with the same values share one entry. A slice depends on
 * no other page, so slices of different ages can be combined.
 */
#include "cluster/groups/groups_priv.h"

enum {
	SLICE_MAX_BYTES = 24 * 1024, /* the rest of the page is for its rows */
	NAME_FRAMING_BYTES = 3,
	GROUP_FRAMING_BYTES = 12,
};

/* ---- building, on the reporter ---- */

struct slice_builder {
	struct summary_slice *slice;
	size_t first;      /* index of its first service in the builder's row */
	size_t left_bytes; /* for names and groups */
};

struct slices_builder {
	struct arena *arena;
	const struct view *edges;
	const char **names; /* of all edges, sorted, each once */
	size_t n_names;
	size_t *columns; /* for each name its index in the row; n_names: it did not fit */
	uint8_t *health; /* the row of the current edge, ordered by slice */
	uint32_t *capacities_rps;
	struct slice_builder slices[FACT_SUMMARY_PAGES];
};

static int compare_slice_services(const char *a, const char *b)
{
	return a == b ? 0 : strcmp(a, b);
}

static size_t slice_of(const char *name)
{
	return hash_fixed(span_str(name), 0) % FACT_SUMMARY_PAGES;
}

/* Merges the edge's sorted names into `names`. */
static void merge_service_names(const struct buf *names, const struct view_member *edge,
				struct buf *merged)
{
	const char *const *old = (const void *)names->at;
	size_t n_old = names->len / sizeof(*old), i = 0, k = 0;

	buf_reset(merged);
	while (i < n_old || k < edge->n_services) {
		int order = i == n_old ? 1
			    : k == edge->n_services
				    ? -1
				    : compare_slice_services(old[i], edge->services[k].name);

		buf_add(merged, span_of(order <= 0 ? &old[i] : &edge->services[k].name,
					sizeof(const char *)));
		i += order <= 0;
		k += order >= 0;
	}
}

static bool collect_service_names(struct slices_builder *builder)
{
	struct buf lists[2];
	size_t i = 0;

	buf_init(&lists[0], GROUPS_SCRATCH_BYTES);
	buf_init(&lists[1], GROUPS_SCRATCH_BYTES);
	for (; i < builder->edges->n_members && !lists[i % 2].failed; i++)
		merge_service_names(&lists[i % 2], &builder->edges->members[i],
				    &lists[(i + 1) % 2]);
	const struct buf *names = &lists[i % 2];
	builder->n_names = names->len / sizeof(const char *);
	builder->names = names->failed ? NULL : arena_take(builder->arena, names->len + 1);
	if (builder->names && names->len > 0)
		memcpy(builder->names, names->at, names->len);
	buf_fini(&lists[0]);
	buf_fini(&lists[1]);
	return builder->names != NULL;
}

/* Names that do not fit are left out. Each name also reserves four bytes for health values. */
static bool assign_services_to_slices(struct slices_builder *builder)
{
	size_t counts[FACT_SUMMARY_PAGES] = { 0 }, n_edges = builder->edges->n_members, first = 0;

	for (size_t i = 0; i < builder->n_names; i++)
		counts[slice_of(builder->names[i])]++;
	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		struct slice_builder *to = &builder->slices[i];

		to->first = first;
		first += counts[i];
		to->left_bytes = SLICE_MAX_BYTES - GROUP_FRAMING_BYTES - n_edges * MEMBER_ID_BYTES;
		*to->slice = (struct summary_slice){
			.services = arena_take(builder->arena, (counts[i] + 1) * sizeof(char *)),
			.groups = arena_take(builder->arena,
					     (n_edges + 1) * sizeof(struct summary_group)),
		};
		if (!to->slice->services || !to->slice->groups)
			return false;
	}
	for (size_t i = 0; i < builder->n_names; i++) {
		struct slice_builder *to = &builder->slices[slice_of(builder->names[i])];
		size_t n_bytes = strlen(builder->names[i]) + NAME_FRAMING_BYTES + 1;

		builder->columns[i] = builder->n_names;
		if (n_bytes + 4 * to->slice->n_services > to->left_bytes)
			continue;
		to->left_bytes -= n_bytes;
		builder->columns[i] = to->first + to->slice->n_services;
		to->slice->services[to->slice->n_services++] = builder->names[i];
	}
	return true;
}

/* False: one of the edge's services did not fit its slice. */
static bool fill_slice_row(struct slices_builder *builder, const struct view_member *edge)
{
	memset(builder->health, SUMMARY_NO_SERVICE, builder->n_names + 1);
	memset(builder->capacities_rps, 0, (builder->n_names + 1) * sizeof(uint32_t));
	for (size_t i = 0, k = 0; k < edge->n_services; i++) {
		if (compare_slice_services(builder->names[i], edge->services[k].name) != 0)
			continue;
		builder->health[builder->columns[i]] = (uint8_t)edge->services[k].health;
		builder->capacities_rps[builder->columns[i]] = edge->services[k++].capacity_rps;
	}
	return builder->health[builder->n_names] == SUMMARY_NO_SERVICE;
}

/* As packed varints; 0 if no service has a capacity. */
static size_t capacities_bytes(const uint32_t *capacities_rps, size_t n)
{
	size_t n_bytes = 0;
	bool has_any = false;

	for (size_t i = 0; i < n; i++) {
		has_any |= capacities_rps[i] != 0;
		n_bytes += 1 + (size_t)(31 - __builtin_clz(capacities_rps[i] | 1)) / 7;
	}
	return has_any ? n_bytes : 0;
}

static struct summary_group *find_slice_group(const struct summary_slice *slice,
					      const uint8_t *health, const uint32_t *capacities_rps)
{
	for (size_t i = 0; i < slice->n_groups; i++) {
		struct summary_group *group = &slice->groups[i];

		if (memcmp(group->health, health, slice->n_services) == 0 &&
		    !group->capacities_rps == !capacities_rps &&
		    (!capacities_rps || memcmp(group->capacities_rps, capacities_rps,
					       slice->n_services * sizeof(uint32_t)) == 0))
			return group;
	}
	return NULL;
}

/* NULL: out of memory. */
static struct summary_group *add_slice_group(struct slices_builder *builder,
					     struct summary_slice *slice, const uint8_t *health,
					     const uint32_t *capacities_rps)
{
	struct summary_group *group = &slice->groups[slice->n_groups++];
	size_t n = slice->n_services;

	*group = (struct summary_group){
		.ids = arena_take(builder->arena, builder->edges->n_members * sizeof(*group->ids)),
		.health = arena_copy(builder->arena, span_of(health, n)).at,
		.capacities_rps =
			capacities_rps ? arena_take(builder->arena, n * sizeof(uint32_t)) : NULL,
	};
	if (!group->ids || !group->health || !group->capacities_rps != !capacities_rps)
		return NULL;
	if (capacities_rps)
		memcpy(group->capacities_rps, capacities_rps, n * sizeof(uint32_t));
	return group;
}

/* Adds the current row to one slice. If its values do not fit, the edge is listed without these
 * services and `*is_truncated` is set. False: out of memory. */
static bool add_edge_to_slice(struct slices_builder *builder, struct slice_builder *to,
			      const struct member_id *id, bool *is_truncated)
{
	size_t n = to->slice->n_services;
	uint8_t *health = builder->health + to->first;
	const uint32_t *capacities_rps = builder->capacities_rps + to->first;
	size_t n_bytes = capacities_bytes(capacities_rps, n);

	if (n_bytes == 0)
		capacities_rps = NULL;
	n_bytes += GROUP_FRAMING_BYTES + n;
	struct summary_group *group = find_slice_group(to->slice, health, capacities_rps);
	if (!group && n_bytes <= to->left_bytes) {
		to->left_bytes -= n_bytes;
	} else if (!group) {
		*is_truncated = true; /* space for this group was reserved */
		memset(health, SUMMARY_NO_SERVICE, n);
		capacities_rps = NULL;
		group = find_slice_group(to->slice, health, NULL);
	}
	if (!group)
		group = add_slice_group(builder, to->slice, health, capacities_rps);
	if (group)
		group->ids[group->n_ids++] = *id;
	return group != NULL;
}

bool slices_build(const struct view *edges, struct arena *arena,
		  struct summary_slice ret_slices[FACT_SUMMARY_PAGES], size_t *ret_n_truncated)
{
	struct slices_builder builder = { .arena = arena, .edges = edges };

	_Static_assert(SLICES_MAX_EDGES * MEMBER_ID_BYTES < SLICE_MAX_BYTES / 2, "all ids fit");
	MUST(edges->n_members <= SLICES_MAX_EDGES);
	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++)
		builder.slices[i].slice = &ret_slices[i];
	if (!collect_service_names(&builder))
		return false;
	builder.columns = arena_take(arena, (builder.n_names + 1) * sizeof(size_t));
	builder.health = arena_take_bytes(arena, builder.n_names + 1);
	builder.capacities_rps = arena_take(arena, (builder.n_names + 1) * sizeof(uint32_t));
	if (!builder.columns || !builder.health || !builder.capacities_rps ||
	    !assign_services_to_slices(&builder))
		return false;
	*ret_n_truncated = 0;
	for (size_t i = 0; i < edges->n_members; i++) {
		const struct view_member *edge = &edges->members[i];
		bool is_truncated = !fill_slice_row(&builder, edge);

		for (size_t k = 0; k < FACT_SUMMARY_PAGES; k++) {
			if (!add_edge_to_slice(&builder, &builder.slices[k], &edge->id,
					       &is_truncated))
				return false;
		}
		*ret_n_truncated += is_truncated && member_is_live(edge->state);
	}
	return true;
}

/* ---- reading ---- */

struct slice_column {
	const char *name;
	uint32_t slice, index;
};

static int compare_columns(const void *a, const void *b)
{
	const struct slice_column *x = a, *y = b;

	return strcmp(x->name, y->name);
}

bool slices_index(struct slice_index *index, struct arena *arena, struct view *view)
{
	size_t n = 0;

	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++)
		n += index->slices[i] ? index->slices[i]->n_services : 0;
	index->columns = arena_take(arena, (n + 1) * sizeof(*index->columns));
	if (!index->columns)
		return false;
	for (uint32_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		for (uint32_t k = 0; index->slices[i] && k < index->slices[i]->n_services; k++) {
			const char *name = index->slices[i]->services[k];

			if (slice_of(name) != i) /* it could appear twice */
				continue;
			name = view_str(view, name);
			if (!name)
				return false;
			index->columns[index->n_columns++] = (struct slice_column){ name, i, k };
		}
	}
	qsort(index->columns, index->n_columns, sizeof(*index->columns), compare_columns);
	return true;
}

static const struct summary_group *slice_group_of(const struct summary_slice *slice,
						  const struct member_id *id)
{
	for (size_t i = 0; slice && i < slice->n_groups; i++) {
		const struct summary_group *group = &slice->groups[i];

		if (member_ids_contain(span_of(group->ids, group->n_ids * sizeof(*id)), id))
			return group;
	}
	return NULL;
}

bool slices_describe(struct slice_index *index, struct view *view, struct view_member *out)
{
	const struct summary_group *groups[FACT_SUMMARY_PAGES];
	size_t n = 0;

	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		groups[i] = slice_group_of(index->slices[i], &out->id);
		out->services_incomplete |= !groups[i];
	}
	if (index->last && memcmp(groups, index->last_groups, sizeof(groups)) == 0) {
		out->services = index->last->services;
		out->n_services = index->last->n_services;
		out->services_hash = index->last->services_hash;
		return true;
	}
	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		for (size_t k = 0; groups[i] && k < index->slices[i]->n_services; k++)
			n += groups[i]->health[k] != SUMMARY_NO_SERVICE;
	}
	out->n_services = 0;
	out->services = view_services(view, n);
	for (size_t i = 0; out->services && i < index->n_columns; i++) {
		const struct slice_column *column = &index->columns[i];
		const struct summary_group *group = groups[column->slice];

		if (!group || group->health[column->index] == SUMMARY_NO_SERVICE)
			continue;
		out->services[out->n_services++] = (struct view_service){
			.name = column->name,
			.health = (enum health_state)group->health[column->index],
			.capacity_rps =
				group->capacities_rps ? group->capacities_rps[column->index] : 0,
		};
	}
	view_hash_services(out);
	index->last = out;
	memcpy(index->last_groups, groups, sizeof(groups));
	return out->services != NULL;
}
