/* SPDX-License-Identifier: Apache-2.0
 *
 * transportation_solver: successive shortest paths. Each source starts at its cheapest sink. The
 * graph has only the sinks as nodes: an arc is the source that is cheapest to move from one sink to
 * another. Node potentials keep the arcs' lengths non-negative, for Dijkstra's algorithm.
 */
#include "gtm/spillover/transportation_solver.h"

#include <string.h>

#include "core/base/obj.h"

enum { MAX_SINKS = TRANSPORTATION_MAX_SINKS, NO_SINK = MAX_SINKS, NO_ARC = INT32_MAX };

struct sink_graph {
	struct transportation problem;
	uint32_t *amounts;
	uint64_t all_sinks; /* a bit for each */
	struct sink_arc {
		int32_t cost;
		uint32_t source;
	} arcs[MAX_SINKS][MAX_SINKS];
	int64_t excess[MAX_SINKS], potential[MAX_SINKS];
	size_t previous[MAX_SINKS]; /* on the shortest path */
};

static uint32_t *amount_at(const struct sink_graph *graph, size_t sink, size_t source)
{
	return &graph->amounts[sink * graph->problem.n_sources + source];
}

/* `targets` has a bit for each sink. */
static void offer_arcs(struct sink_graph *graph, size_t sink, size_t source, uint64_t targets)
{
	const int32_t *costs = graph->problem.costs + source * graph->problem.n_sinks;

	for (; targets; targets &= targets - 1) {
		int to = __builtin_ctzll(targets);

		if (costs[to] - costs[sink] < graph->arcs[sink][to].cost)
			graph->arcs[sink][to] =
				(struct sink_arc){ costs[to] - costs[sink], (uint32_t)source };
	}
}

static void add_to_sink(struct sink_graph *graph, size_t sink, size_t source, uint32_t amount)
{
	*amount_at(graph, sink, source) += amount;
	graph->excess[sink] += amount;
	offer_arcs(graph, sink, source, graph->all_sinks);
}

static void take_from_sink(struct sink_graph *graph, size_t sink, size_t source, uint32_t amount)
{
	uint32_t *amounts = amount_at(graph, sink, 0);
	uint64_t lost = 0;

	amounts[source] -= amount;
	graph->excess[sink] -= amount;
	if (amounts[source])
		return;
	for (size_t to = 0; to < graph->problem.n_sinks; to++) {
		if (graph->arcs[sink][to].source == source) {
			graph->arcs[sink][to].cost = NO_ARC;
			lost |= UINT64_C(1) << to;
		}
	}
	for (size_t i = 0; i < graph->problem.n_sources; i++) {
		if (amounts[i])
			offer_arcs(graph, sink, i, lost);
	}
}

static void relax_arcs(struct sink_graph *graph, size_t from, int64_t *distance)
{
	for (size_t to = 0; to < graph->problem.n_sinks; to++) {
		int32_t cost = graph->arcs[from][to].cost;
		int64_t length =
			distance[from] + cost + graph->potential[from] - graph->potential[to];

		if (cost != NO_ARC && length < distance[to]) {
			distance[to] = length;
			graph->previous[to] = from;
		}
	}
}

/* Returns the end of the shortest path from a sink above its quota to one below, or NO_SINK. */
static size_t find_shortest_path(struct sink_graph *graph)
{
	int64_t distance[MAX_SINKS + 1] = { [NO_SINK] = INT64_MAX };
	bool is_settled[MAX_SINKS] = { false };
	size_t n = graph->problem.n_sinks, nearest;

	for (size_t i = 0; i < n; i++) {
		distance[i] = graph->excess[i] > 0 ? 0 : INT64_MAX;
		graph->previous[i] = NO_SINK;
	}
	for (;;) {
		nearest = NO_SINK;
		for (size_t i = 0; i < n; i++)
			nearest = !is_settled[i] && distance[i] < distance[nearest] ? i : nearest;
		if (nearest == NO_SINK)
			return NO_SINK;
		if (graph->excess[nearest] < 0)
			break;
		is_settled[nearest] = true;
		relax_arcs(graph, nearest, distance);
	}
	for (size_t i = 0; i < n; i++)
		graph->potential[i] += MIN(distance[i], distance[nearest]);
	return nearest;
}

/* A source that only passes through a sink is not limited by its amount there. */
static void augment_path(struct sink_graph *graph, size_t end)
{
	struct sink_move {
		size_t from, to, source;
	} moves[MAX_SINKS];
	size_t n = 0, at = end;

	for (; graph->previous[at] != NO_SINK; at = graph->previous[at]) {
		size_t from = graph->previous[at], source = graph->arcs[from][at].source;

		if (n && moves[n - 1].source == source)
			moves[n - 1].from = from;
		else
			moves[n++] = (struct sink_move){ from, at, source };
	}
	int64_t amount = MIN(graph->excess[at], -graph->excess[end]);
	for (size_t i = 0; i < n; i++)
		amount = MIN(amount, (int64_t)*amount_at(graph, moves[i].from, moves[i].source));
	for (size_t i = 0; i < n; i++) {
		take_from_sink(graph, moves[i].from, moves[i].source, (uint32_t)amount);
		add_to_sink(graph, moves[i].to, moves[i].source, (uint32_t)amount);
	}
}

void transportation_solve(const struct transportation *problem, uint32_t *ret_amounts)
{
	struct sink_graph graph = { .problem = *problem, .amounts = ret_amounts };
	size_t n = problem->n_sinks;

	MUST(n > 0 && n <= MAX_SINKS);
	memset(ret_amounts, 0, n * problem->n_sources * sizeof(*ret_amounts));
	for (size_t i = 0; i < n; i++) {
		graph.all_sinks |= UINT64_C(1) << i;
		graph.excess[i] = -(int64_t)problem->quotas[i];
		for (size_t to = 0; to < n; to++)
			graph.arcs[i][to].cost = NO_ARC;
	}
	for (size_t source = 0; source < problem->n_sources; source++) {
		const int32_t *costs = problem->costs + source * n;
		size_t cheapest = 0;

		for (size_t i = 1; i < n; i++)
			cheapest = costs[i] < costs[cheapest] ? i : cheapest;
		if (problem->supplies[source])
			add_to_sink(&graph, cheapest, source, problem->supplies[source]);
	}
	for (size_t end = find_shortest_path(&graph); end != NO_SINK;
	     end = find_shortest_path(&graph))
		augment_path(&graph, end);
}
