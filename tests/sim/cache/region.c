/* SPDX-License-Identifier: Apache-2.0
 *
 * cache-region-sim: compares four edges that share their cache with one edge that has four times
 * the memory, on the shipped eviction code.
 *
 *     cache-region-sim FIRST_SEED N_SEEDS N_OBJECTS N_REQUESTS [unmarked]
 *
 * `unmarked` evicts copies like owned objects, which must fail. Parameters were chosen on seeds 1
 * to 5; 101 and above are for reports.
 */
#include <stdio.h>
#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "edge/cache/evict_s3fifo.h"
#include "trace.h"

enum { N_EDGES = 4, EQUAL_BYTES = 16384, HOT_ONE_IN = 200 /* requests, for a hot object */ };

struct sim_item {
	struct evict_item evict;
	bool is_stored;
};

struct sim_edge {
	struct evict evict;
	struct sim_item *items; /* by object */
};

struct sim_counts {
	double fetches, local_hits;
	double hot_requests, hot_local_hits;
	double hot_objects,
		hot_kept; /* kept: by both the owner and the second choice, at the end */
};

struct sim_options {
	uint64_t first_seed, n_seeds, n_objects, n_requests;
	bool marks_copies;
};

static uint64_t sim_hash(uint32_t id, uint64_t seed)
{
	return hash_fixed(span_of(&id, sizeof(id)), seed);
}

static void sim_evict(struct sim_edge *edge)
{
	for (struct evict_item *gone; (gone = evict_next(&edge->evict));)
		CONTAINER_OF(gone, struct sim_item, evict)->is_stored = false;
}

/* Returns true for a hit. A miss stores the object. */
static bool sim_request(struct sim_edge *edge, const struct trace *trace, uint32_t id, bool is_copy)
{
	struct sim_item *item = &edge->items[id];

	if (item->is_stored) {
		evict_touch(&item->evict);
		return true;
	}
	*item = (struct sim_item){ .evict.is_copy = is_copy, .is_stored = true };
	evict_add(&edge->evict, &item->evict, sim_hash(id, 0), trace->sizes[id]);
	sim_evict(edge);
	return false;
}

/* Objects are numbered by popularity. */
static uint32_t sim_count_hot(const struct trace *trace)
{
	size_t n_requests[HOT_ONE_IN + 1] = { 0 };
	uint32_t n = 0;

	for (size_t i = 0; i < trace->n; i++)
		n_requests[MIN(trace->ids[i], (uint32_t)HOT_ONE_IN)]++;
	while (n < HOT_ONE_IN && n_requests[n] * HOT_ONE_IN >= trace->n)
		n++;
	return n;
}

static void sim_region(const struct sim_options *options, const struct trace *trace, size_t n_edges,
		       uint64_t total_bytes, struct sim_counts *counts)
{
	uint32_t n_hot = sim_count_hot(trace);
	struct sim_edge edges[N_EDGES];
	struct rng rng;

	MUST(options->n_objects > 0);
	rng_seed(&rng, total_bytes);
	for (size_t i = 0; i < n_edges; i++) {
		edges[i].items = calloc(options->n_objects, sizeof(struct sim_item));
		MUST(edges[i].items && evict_init(&edges[i].evict, total_bytes / n_edges) == 0);
	}
	for (size_t i = 0; i < trace->n; i++) {
		uint32_t id = trace->ids[i];
		struct sim_edge *edge = &edges[rng_below(&rng, n_edges)];
		struct sim_edge *owner = &edges[sim_hash(id, 1) % n_edges];
		bool is_hit = sim_request(edge, trace, id, edge != owner && options->marks_copies);

		counts->fetches +=
			!is_hit && (edge == owner || !sim_request(owner, trace, id, false));
		counts->local_hits += is_hit;
		counts->hot_requests += id < n_hot;
		counts->hot_local_hits += id < n_hot && is_hit;
	}
	counts->hot_objects += n_hot;
	for (uint32_t id = 0; id < n_hot; id++)
		counts->hot_kept += edges[sim_hash(id, 1) % n_edges].items[id].is_stored &&
				    edges[(sim_hash(id, 1) + 1) % n_edges].items[id].is_stored;
	for (size_t i = 0; i < n_edges; i++) {
		evict_set_max(&edges[i].evict, 0);
		sim_evict(&edges[i]);
		evict_fini(&edges[i].evict);
		free(edges[i].items);
	}
}

/* Prints a row for each cache size. Returns whether all meet the target. */
static bool sim_rows(const struct sim_options *options, double alpha, bool has_equal_sizes)
{
	static const unsigned percents[] = { 5, 20, 50, 80 };
	const struct trace_family family = { .alpha = alpha,
					     .n_popular = (uint32_t)options->n_objects };
	struct sim_counts one[ARRAY_LEN(percents)] = { 0 }, shared[ARRAY_LEN(percents)] = { 0 };
	bool passes = true;

	for (uint64_t seed = 0; seed < options->n_seeds; seed++) {
		struct trace trace;
		uint64_t bytes = 0;

		trace_make(&family, options->n_requests, options->first_seed + seed, &trace);
		for (uint32_t id = 0; id < family.n_popular; id++)
			bytes += trace.sizes[id] = has_equal_sizes ? EQUAL_BYTES : trace.sizes[id];
		for (size_t i = 0; i < ARRAY_LEN(percents); i++) {
			sim_region(options, &trace, 1, bytes / 100 * percents[i], &one[i]);
			sim_region(options, &trace, N_EDGES, bytes / 100 * percents[i], &shared[i]);
		}
		trace_free(&trace);
	}
	for (size_t i = 0; i < ARRAY_LEN(percents); i++) {
		const struct sim_counts *counts = &shared[i];

		printf("| %.1f | %s | %u%% | %.3f | %.0f%% | %.0f%% | %.0f%% |\n", alpha,
		       has_equal_sizes ? "equal" : "mixed", percents[i],
		       counts->fetches / one[i].fetches,
		       100 * counts->local_hits / (double)(options->n_seeds * options->n_requests),
		       100 * counts->hot_local_hits / counts->hot_requests,
		       100 * counts->hot_kept / counts->hot_objects);
		passes &= counts->fetches <= 1.1 * one[i].fetches &&
			  counts->hot_local_hits >= 0.8 * counts->hot_requests;
	}
	return passes;
}

int main(int argc, char **argv)
{
	static const double alphas[] = { 0.7, 0.9, 1.1 };
	bool passes = true;

	if (argc < 5) {
		fprintf(stderr, "usage: %s FIRST_SEED N_SEEDS N_OBJECTS N_REQUESTS [unmarked]\n",
			argv[0]);
		return 64;
	}
	const struct sim_options options = { strtoul(argv[1], NULL, 10), strtoul(argv[2], NULL, 10),
					     strtoul(argv[3], NULL, 10), strtoul(argv[4], NULL, 10),
					     argc == 5 };
	printf("| exponent | sizes | memory | origin requests | local hits | hot: local hits | "
	       "hot: kept twice |\n"
	       "| --- | --- | --- | --- | --- | --- | --- |\n");
	for (size_t i = 0; i < 2 * ARRAY_LEN(alphas); i++)
		passes &= sim_rows(&options, alphas[i / 2], i % 2);
	return passes == options.marks_copies ? 0 : 1;
}
