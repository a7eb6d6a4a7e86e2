/* SPDX-License-Identifier: Apache-2.0
 *
 * target_snapshot: each edge uses a different subset of a large region's edges.
 */
#include "edge/rescue/target_snapshot.h"

#include "core/base/hash.h"
#include "core/base/obj.h"

enum { MAX_BYTES = 16 * 1024 * 1024 };

static void chart_free(struct snapshot *snapshot)
{
	struct chart *chart = CONTAINER_OF(snapshot, struct chart, snapshot);

	arena_fini(&chart->arena);
	free(chart);
}

static void region_sift(struct ways_region *region, const struct member_id *self,
			struct span evicted)
{
	size_t n = 0;

	for (size_t i = 0; i < region->n_edges; i++) {
		const struct member_id *id = &region->edges[i].id;

		if (!member_id_equal(id, self) && !member_ids_have(evicted, id))
			region->edges[n++] = region->edges[i];
	}
	region->n_edges = n;
	ways_narrow(region, CHART_MAX_EDGES, hash_fixed(span_of(self->bytes, MEMBER_ID_BYTES), 0));
}

static int compare_rows(const void *a, const void *b)
{
	const struct rescue_row *x = a, *y = b;

	return strcmp(x->service, y->service);
}

struct chart *chart_new(const struct chart_source *source, const struct member_id *self,
			const char *region)
{
	struct chart *chart = calloc(1, sizeof(*chart));

	if (!chart)
		return NULL;
	snapshot_init(&chart->snapshot, chart_free);
	arena_init(&chart->arena, MAX_BYTES);
	struct span ways = arena_copy(&chart->arena, source->ways);
	struct span evicted = arena_copy(&chart->arena, source->evicted);
	if (!ways.at || !evicted.at ||
	    (ways.len && !ways_unpack(ways, region, &chart->arena, &chart->ways))) {
		chart_unref(chart);
		return NULL;
	}
	chart->source = (struct chart_source){ ways, evicted, source->is_drained };
	for (size_t i = 0; i < chart->ways.n_regions; i++)
		region_sift(&chart->ways.regions[i], self, evicted);
	if (chart->ways.n_rows > 0)
		qsort(chart->ways.rows, chart->ways.n_rows, sizeof(struct rescue_row),
		      compare_rows);
	return chart;
}

bool chart_is_of(const struct chart *chart, const struct chart_source *source)
{
	return span_eq(chart->source.ways, source->ways) &&
	       span_eq(chart->source.evicted, source->evicted) &&
	       chart->source.is_drained == source->is_drained;
}

const struct rescue_row *chart_row(const struct chart *chart, const char *service)
{
	const struct rescue_row key = { .service = service };

	if (chart->ways.n_rows == 0)
		return NULL;
	return bsearch(&key, chart->ways.rows, chart->ways.n_rows, sizeof(key), compare_rows);
}

const struct ways_region *chart_region(const struct chart *chart, const char *name)
{
	for (size_t i = 0; i < chart->ways.n_regions; i++) {
		if (strcmp(chart->ways.regions[i].name, name) == 0)
			return &chart->ways.regions[i];
	}
	return NULL;
}
