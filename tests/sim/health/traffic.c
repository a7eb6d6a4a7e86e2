/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic: clients, their resolvers, and the path of a request through one or two edges. Arrivals
 * depend only on the seed.
 */
#include "tests/sim/health/world.h"

enum { RESCUE_RTT_MS = 80, SCANNER_NETWORKS_FROM = 60000 };
enum { DICE_NETWORK, DICE_ROUTE, DICE_PATH, DICE_AT, DICE_HIT, DICE_TARGET, DICE_EXCESS };
enum { STREAM_NETWORKS = 1000, STREAM_ARRIVALS = 2000, STREAM_POLLS = 3000, STREAM_SCANS = 4000 };

struct pending {
	struct request request;
	int edge, end_s;
	unsigned generation;
	bool is_check; /* the next event is edge_health_waiting() */
};

/* ---- networks ---- */

static int pick(const double *cumulative, int n, double unit)
{
	int low = 0;

	unit *= cumulative[n - 1];
	for (int high = n - 1; low < high;) {
		int middle = (low + high) / 2;

		if (cumulative[middle] > unit)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

static struct network new_network(const struct world *w, int home, int number)
{
	uint64_t dice = dice_u64(dice_u64(w->scenario->seed, STREAM_NETWORKS + (uint64_t)home),
				 (uint64_t)number);
	uint32_t slot = (uint32_t)((uint64_t)number * 61 + w->scenario->seed % 65536) % 65536;
	bool overstays = number > 0 && dice_unit(dice, 0) < w->scenario->overstayers;

	return (struct network){ .ip = (uint32_t)(FIRST_OCTET + home) << 24 | slot << 8,
				 .home = home,
				 .dice = dice,
				 .overstay = overstays ? 4 + (int)(dice_u64(dice, 1) % 40) : 1 };
}

/* How many requests one drawn request stands for. */
static double region_weight(const struct region_spec *spec)
{
	return fmax(1, spec->rps / (DRAWN_PER_EDGE * spec->n_edges));
}

static void make_networks(struct world *w, int home)
{
	struct region *region = &w->regions[home];
	const struct region_spec *spec = region->spec;
	int n = spec->n_networks, period_s = w->scenario->period_s;
	double sum = 0, weight = region_weight(spec);

	region->n_pollers = (int)(spec->rps * spec->periodic / weight * period_s);
	region->networks = calloc((size_t)n, sizeof(*region->networks));
	region->cumulative = calloc((size_t)n, sizeof(double));
	region->pollers = calloc((size_t)region->n_pollers + 1, sizeof(int));
	MUST(region->networks && region->cumulative && region->pollers);
	for (int i = 0; i < n; i++)
		region->cumulative[i] = sum += pow(i + 1, -spec->skew);
	for (int i = 0; i < n; i++) {
		region->networks[i] = new_network(w, home, i);
		region->networks[i].rps = (spec->rps - region->n_pollers * weight / period_s) *
					  pow(i + 1, -spec->skew) / sum;
	}
	for (int i = 0; i < region->n_pollers; i++) {
		double unit = spec->skew > 0 ? dice_unit(region->networks->dice, 100 + (uint64_t)i)
					     : (i % n + 0.5) / n;

		region->pollers[i] = pick(region->cumulative, n, unit);
		region->networks[region->pollers[i]].rps += weight / period_s;
	}
	sum = 0;
	for (int k = 0; k < w->scenario->n_routes; k++)
		region->route_cumulative[k] = sum += spec->routes[k];
}

void traffic_start(struct world *w)
{
	for (int i = 0; i < w->scenario->n_regions; i++)
		make_networks(w, i);
	for (int i = 0; i < w->scenario->scanner.n_networks; i++)
		w->scanners[i] =
			new_network(w, w->scenario->scanner.region, SCANNER_NETWORKS_FROM + i);
	for (size_t i = 0; i < WHEEL_S; i++)
		buf_init(&w->wheel[i], SIZE_MAX / 2);
}

void traffic_stop(struct world *w)
{
	for (int i = 0; i < w->scenario->n_regions; i++) {
		free(w->regions[i].networks);
		free(w->regions[i].cumulative);
		free(w->regions[i].pollers);
	}
	for (size_t i = 0; i < WHEEL_S; i++)
		buf_fini(&w->wheel[i]);
}

/* A resolver asks again as soon as its answer expires, and keeps it if no GTM has one. */
static void resolve(struct world *w, struct network *network)
{
	int ttl_s = 1, edge = cluster_resolve(w, network, &ttl_s);

	network->expires_s = w->now_s + ttl_s * network->overstay;
	if (edge != ANY)
		network->edge = edge;
	if (w->now_s > BEGIN_S)
		return;
	MUST(edge != ANY && w->members[edge].region == network->home);
	network->usual_edge = network->oracle_edge = edge;
	network->expires_s -=
		(int)(dice_u64(network->dice, 2) % (uint64_t)(ttl_s * network->overstay));
}

void traffic_sum_loads(struct world *w, enum policy policy)
{
	struct loads *loads = &w->loads[policy];

	*loads = (struct loads){ 0 };
	for (struct region *r = w->regions; r < w->regions + w->scenario->n_regions; r++) {
		for (const struct network *n = r->networks; n < r->networks + r->spec->n_networks;
		     n++)
			loads->edges[policy == STEERED  ? n->edge
				     : policy == ORACLE ? n->oracle_edge
							: n->usual_edge] += n->rps;
	}
	for (int i = 0; i < w->n_edges; i++) {
		if (policy == STEERED)
			loads->edges[i] = fmax(0, loads->edges[i] + w->members[i].forwarded_rps);
		loads->regions[w->members[i].region] += loads->edges[i];
	}
}

static void resolve_all(struct world *w)
{
	for (struct region *r = w->regions; r < w->regions + w->scenario->n_regions; r++) {
		double away = 0, all = 0;

		for (struct network *n = r->networks; n < r->networks + r->spec->n_networks; n++) {
			if (n->expires_s <= w->now_s)
				resolve(w, n);
			if (n->overstay > 1)
				continue;
			all += n->rps;
			away += w->members[n->edge].region != n->home ? n->rps : 0;
		}
		r->away = all > 0 ? away / all : 0;
		r->rescued = 0;
		memset(r->sent, 0, sizeof(r->sent));
	}
	for (int i = 0; i < w->scenario->scanner.n_networks; i++) {
		if (w->scanners[i].expires_s <= w->now_s &&
		    (w->scenario->scanner.follows_dns || w->now_s == BEGIN_S))
			resolve(w, &w->scanners[i]);
	}
}

/* ---- an edge's events ---- */

static void postpone(struct world *w, const struct pending *pending, int until_s)
{
	MUST(until_s - w->now_s < WHEEL_S);
	buf_add(&w->wheel[until_s % WHEEL_S], span_of(pending, sizeof(*pending)));
}

static void deliver(struct world *w, int number, struct request *request)
{
	struct member *edge = &w->members[number];
	int check_ms = edge_health_begin(edge, request), took_ms = request->result.took_ms;
	int end_s = w->now_s + (request->at_ms + took_ms) / 1000;
	int check_s = check_ms < took_ms ? w->now_s + (request->at_ms + check_ms) / 1000 : ANY;

	if (check_s == w->now_s)
		edge_health_waiting(edge, request);
	if (end_s == w->now_s)
		edge_health_end(edge, request);
	else
		postpone(w,
			 &(struct pending){ *request, number, end_s, edge->generation,
					    check_s > w->now_s },
			 check_s > w->now_s ? check_s : end_s);
}

static void deliver_due(struct world *w)
{
	struct buf *due = &w->wheel[w->now_s % WHEEL_S];

	MUST(!due->failed);
	for (size_t i = 0; i < due->len / sizeof(struct pending); i++) {
		struct pending *pending = (struct pending *)(void *)due->at + i;
		struct member *edge = &w->members[pending->edge];

		if (edge->generation != pending->generation)
			continue;
		if (pending->is_check)
			edge_health_waiting(edge, &pending->request);
		pending->is_check = false;
		if (pending->end_s == w->now_s)
			edge_health_end(edge, &pending->request);
		else
			postpone(w, pending, pending->end_s);
	}
	buf_reset(due);
}

/* ---- rescue ---- */

static double configured_rps(const struct world *w, int edge)
{
	const struct region_spec *spec = w->regions[w->members[edge].region].spec;

	return spec->reports_capacity ? spec->capacity_rps / spec->n_edges : INFINITY;
}

/* Tries two edges of a region. An edge that declines costs no time here. */
static int find_taker(struct world *w, int from, int region, const struct request *request)
{
	int n = w->regions[region].spec->n_edges, n_tried = 0;
	int first = (int)(dice_u64(request->dice, DICE_TARGET) % (uint64_t)n);

	if (faults_cut_link(w, w->members[from].region, region))
		return ANY;
	for (int i = 0; i < n && n_tried < 2; i++) {
		int to = w->regions[region].first_edge + (first + i) % n;

		if (to == from || w->members[to].dead_for_s || w->members[to].origins_are_down)
			continue;
		n_tried++;
		if (!fault_at(w, to, SYMPTOM_STOPPED) && !fault_at(w, to, SYMPTOM_FULL) &&
		    w->loads[STEERED].edges[to] < configured_rps(w, to) &&
		    edge_health_accepts(w, &w->members[to], request))
			return to;
	}
	return ANY;
}

static int find_target(struct world *w, int from, const struct request *request,
		       enum forwarding how)
{
	struct region *region = &w->regions[w->members[from].region];
	int to = how == FORWARD_TO_NEIGHBOUR ? find_taker(w, from, w->members[from].region, request)
					     : ANY;

	for (size_t i = 0; to == ANY && i < region->row.n_targets; i++) {
		if (region->sent[i] >= region->row.targets[i].spare_rps)
			continue;
		to = find_taker(w, from, region->targets[i], request);
		region->sent[i] += to != ANY ? request->weight : 0;
	}
	return to;
}

/* Sets the request's result, and returns the edge that served it. */
static int serve(struct world *w, int edge, struct request *request)
{
	struct member *member = &w->members[edge];
	const struct result local = request->result;
	enum forwarding how = FORWARD_NOT;
	int to = ANY;

	if (w->scenario->has_rescue) {
		double load = w->loads[STEERED].edges[edge] - member->forwarded_rps;

		how = edge_health_forwards(w, member, request);
		if (!how && !request->is_hit && load > configured_rps(w, edge) &&
		    dice_unit(request->dice, DICE_EXCESS) * load > configured_rps(w, edge))
			how = FORWARD_ABROAD;
		if (how || local.has_no_origin)
			to = find_target(w, edge, request, how);
	}
	if (to == ANY) {
		deliver(w, edge, request);
		return edge;
	}
	struct request forwarded = *request;
	forwarded.rescue = RESCUE_IN;
	memset(forwarded.note, 0, sizeof(forwarded.note));
	forwarded.result = faults_serve(w, STEERED, request, to);
	deliver(w, to, &forwarded);
	request->rescue = how ? RESCUE_OUT : RESCUE_AFTER_FAILURE;
	request->local_ms = how ? 0 : local.took_ms;
	request->result = forwarded.result;
	request->result.took_ms += request->local_ms + RESCUE_RTT_MS;
	deliver(w, edge, request);
	if (request->route != ANY) {
		member->forwarded -= request->weight;
		w->members[to].forwarded += request->weight;
	}
	return to;
}

/* ---- requests ---- */

static void set_path(struct request *request, const char *prefix, enum path_style style,
		     uint64_t id)
{
	size_t len = strlen(prefix);

	memcpy(request->path, prefix, len);
	for (int i = 0; style != PATH_FIXED && i < 5; i++, id /= 10)
		request->path[len++] = (char)((style == PATH_NUMBERED ? '0' : 'a') + id % 10);
	request->path_len = len;
}

static void set_route(const struct world *w, struct request *request, int number)
{
	static const char *const hosts[] = { HOST, "api.test", "shop.test" };
	static const char *const methods[N_METHODS] = { "GET", "POST", "PUT" };
	const struct route *route = &w->scenario->routes[number == ANY ? 0 : number];
	double rank = dice_unit(request->dice, DICE_PATH); /* a few pages are popular */

	request->route = number;
	request->host = hosts[route->host];
	request->method = methods[number == ANY ? METHOD_GET : route->method];
	if (number == ANY)
		return;
	request->is_grpc = route->is_grpc;
	request->is_hit = route->hits > 0 && dice_unit(request->dice, DICE_HIT) < route->hits;
	set_path(request, route->path, route->style, (uint64_t)(rank * rank * rank * rank * 1e5));
}

static bool result_at(const struct world *w, enum policy policy, const struct request *request,
		      int edge, struct result *result)
{
	if (!faults_reach(w, request, edge, result))
		return false;
	bool is_exposed = result->is_exposed;
	*result = faults_serve(w, policy, request, edge);
	result->is_exposed |= is_exposed;
	return true;
}

static void send_request(struct world *w, const struct network *network, uint64_t dice, int at_ms)
{
	struct region *home = &w->regions[network->home];
	struct request request = { .ip = network->ip,
				   .weight = (float)region_weight(home->spec),
				   .dice = dice,
				   .at_ms = at_ms,
				   .network = network };
	struct result results[N_POLICIES] = { 0 };

	set_route(w, &request,
		  pick(home->route_cumulative, w->scenario->n_routes, dice_unit(dice, DICE_ROUTE)));
	if (result_at(w, STEERED, &request, network->edge, &request.result)) {
		enum harm local_harm = request.result.harm;
		int served_by = w->members[serve(w, network->edge, &request)].region;
		bool has_helped = local_harm && !request.result.harm;

		if (served_by != network->home && network->overstay == 1 && !has_helped &&
		    w->members[network->edge].region == network->home)
			home->rescued += request.weight / home->spec->rps;
	}
	results[STEERED] = request.result;
	if (w->n_active) { /* otherwise nothing fails under these */
		result_at(w, UNSTEERED, &request, network->usual_edge, &results[UNSTEERED]);
		result_at(w, ORACLE, &request, network->oracle_edge, &results[ORACLE]);
	}
	if (!w->scenario->routes[request.route].is_long_poll)
		score_request(w, &request, results);
}

/* A Poisson process: advances `*at_s` to the next arrival, and returns false after the second. */
static bool next_arrival(uint64_t dice, double rps, double *at_s)
{
	*at_s -= log(1 - dice_unit(dice, DICE_AT)) / fmax(rps, 1e-9);
	return *at_s < 1;
}

static void send_region(struct world *w, int home)
{
	struct region *region = &w->regions[home];
	uint64_t seed = w->scenario->seed, dice;
	uint64_t stream =
		dice_u64(dice_u64(seed, STREAM_ARRIVALS + (uint64_t)home), (uint64_t)w->now_s);
	uint64_t polls = dice_u64(seed, STREAM_POLLS + (uint64_t)home);
	double polls_per_s = (double)region->n_pollers / w->scenario->period_s, at_s = 0;
	double rps = region->spec->rps / region_weight(region->spec) - polls_per_s;

	for (uint64_t k = 0; next_arrival(dice = dice_u64(stream, k), rps, &at_s); k++)
		send_request(w,
			     &region->networks[pick(region->cumulative, region->spec->n_networks,
						    dice_unit(dice, DICE_NETWORK))],
			     dice, (int)(at_s * 1000));
	while (region->n_pollers) {
		uint64_t poller = region->n_polls % (uint64_t)region->n_pollers;

		at_s = ((double)region->n_polls + dice_unit(~polls, poller)) / polls_per_s -
		       (w->now_s - BEGIN_S);
		if (at_s >= 1)
			break;
		send_request(w, &region->networks[region->pollers[poller]],
			     dice_u64(polls, region->n_polls++), (int)(at_s * 1000));
	}
}

static void send_scans(struct world *w)
{
	const struct scanner *scanner = &w->scenario->scanner;
	uint64_t stream = dice_u64(dice_u64(w->scenario->seed, STREAM_SCANS), (uint64_t)w->now_s),
		 dice;
	double at_s = 0;

	for (uint64_t k = 0; next_arrival(dice = dice_u64(stream, k), scanner->rps, &at_s); k++) {
		const struct network *network =
			&w->scanners[dice_u64(dice, DICE_NETWORK) % (uint64_t)scanner->n_networks];
		struct request request = { .ip = network->ip,
					   .weight = 1,
					   .dice = dice,
					   .at_ms = (int)(at_s * 1000),
					   .network = network };

		set_route(w, &request, ANY);
		set_path(&request, "/", PATH_NAMED,
			 dice_u64(dice, DICE_PATH) % (uint64_t)(scanner->n_paths ?: 100000));
		if (result_at(w, STEERED, &request, network->edge, &request.result))
			(void)serve(w, network->edge, &request);
	}
}

struct result traffic_probe(struct world *w, int edge, int timeout_ms, uint64_t dice)
{
	struct request request = { .is_probe = true,
				   .weight = 1,
				   .dice = dice,
				   .at_ms = (int)(dice_u64(dice, DICE_AT) % 1000) };

	set_path(&request, "/health", PATH_FIXED, 0);
	set_route(w, &request, w->scenario->probe == PROBE_FIRST_ROUTE ? 0 : ANY);
	request.is_hit = false;
	request.result = faults_serve(w, STEERED, &request, edge);
	if (request.result.took_ms > timeout_ms)
		request.result = (struct result){ ENDING_GAVE_UP, .took_ms = timeout_ms };
	deliver(w, edge, &request);
	return request.result;
}

void traffic_step(struct world *w)
{
	bool has_changed = faults_step(w);

	deliver_due(w);
	if (w->now_s < BEGIN_S)
		return;
	resolve_all(w);
	for (struct member *edge = w->members; edge < w->members + w->n_edges; edge++) {
		edge->forwarded_rps = (edge->forwarded_rps + edge->forwarded) / 2;
		edge->forwarded = 0;
	}
	traffic_sum_loads(w, STEERED);
	if (has_changed) {
		traffic_sum_loads(w, UNSTEERED);
		oracle_plan(w);
	}
	for (int i = 0; i < w->scenario->n_regions; i++)
		send_region(w, i);
	if (w->scenario->scanner.rps > 0 && w->now_s >= w->scenario->scanner.start_s)
		send_scans(w);
}
