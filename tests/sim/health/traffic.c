/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic: clients, their resolvers, and the requests that they send. Arrivals depend only on the
 * seed.
 */
#include "tests/sim/health/world.h"

enum { SCANNER_NETWORKS_FROM = 60000, AFTERMATH_S = 120 };
enum { DICE_NETWORK, DICE_ROUTE, DICE_PATH, DICE_AT, DICE_HIT };
enum {
	STREAM_NETWORKS = 1000,
	STREAM_ARRIVALS = 2000,
	STREAM_POLLS = 3000,
	STREAM_SCANS = 4000,
	STREAM_POISON = 5000,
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
	region->networks = calloc((size_t)n + 1, sizeof(*region->networks));
	region->cumulative = calloc((size_t)n + 1, sizeof(double));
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
	for (int k = 0; k < w->scenario->n_routes; k++) {
		region->route_cumulative[k] = sum += spec->routes[k];
		region->miss_share += spec->routes[k] * (1 - w->scenario->routes[k].hits);
	}
}

void traffic_start(struct world *w)
{
	for (int i = 0; i < w->scenario->n_regions; i++)
		make_networks(w, i);
	for (int i = 0; i < w->scenario->scanner.n_networks; i++)
		w->scanners[i] =
			new_network(w, w->scenario->scanner.region, SCANNER_NETWORKS_FROM + i);
	exchanges_start(w);
}

void traffic_stop(struct world *w)
{
	for (int i = 0; i < w->scenario->n_regions; i++) {
		free(w->regions[i].networks);
		free(w->regions[i].cumulative);
		free(w->regions[i].pollers);
	}
	exchanges_stop(w);
}

/* ---- DNS ---- */

/* A resolver asks again as soon as its answer expires, and keeps it if no GTM has one. */
static void resolve(struct world *w, struct network *network)
{
	int ttl_s = 1, edge = cluster_resolve(w, network, &ttl_s);

	network->expires_s = w->now_s + ttl_s * network->overstay;
	if (edge != ANY)
		network->edges[STEERED] = edge;
}

/* Without steering, a network keeps the answer of a cluster that has no fault. */
static void resolve_first(struct world *w, struct network *network)
{
	int ttl_s, edge = cluster_resolve(w->rehearsal ?: w, network, &ttl_s);
	int kept_s = w->scenario->ttl_s * network->overstay;

	MUST(edge != ANY &&
	     w->members[edge].region == (w->scenario->is_active_passive ? 0 : network->home));
	for (size_t i = 0; i < N_POLICIES; i++)
		network->edges[i] = edge;
	network->planned_edge = edge;
	resolve(w, network);
	network->expires_s = network->oracle_expires_s =
		w->now_s + kept_s - (int)(dice_u64(network->dice, 2) % (uint64_t)kept_s);
}

static void start_clients(struct world *w)
{
	for (struct region *r = w->regions; r < w->regions + w->scenario->n_regions; r++) {
		for (struct network *n = r->networks; n < r->networks + r->spec->n_networks; n++) {
			resolve_first(w, n);
			w->loads[UNSTEERED].arriving[n->edges[UNSTEERED]] += n->rps;
		}
	}
	for (int i = 0; i < w->scenario->scanner.n_networks; i++)
		resolve_first(w, &w->scanners[i]);
}

static void resolve_region(struct world *w, struct region *r)
{
	double away = 0, all = 0;

	for (struct network *n = r->networks; n < r->networks + r->spec->n_networks; n++) {
		if (n->expires_s <= w->now_s)
			resolve(w, n);
		if (n->oracle_expires_s <= w->now_s || w->now_s == BEGIN_S)
			n->edges[ORACLE] = n->planned_edge;
		if (n->oracle_expires_s <= w->now_s)
			n->oracle_expires_s += w->scenario->ttl_s * n->overstay;
		w->loads[STEERED].arriving[n->edges[STEERED]] += n->rps;
		w->loads[ORACLE].arriving[n->edges[ORACLE]] += n->rps;
		if (n->overstay > 1)
			continue;
		all += n->rps;
		away += w->members[n->edges[STEERED]].region != n->home ? n->rps : 0;
	}
	r->away = all > 0 ? away / all : 0;
}

static void resolve_all(struct world *w)
{
	memset(w->loads[STEERED].arriving, 0, sizeof(w->loads->arriving));
	memset(w->loads[ORACLE].arriving, 0, sizeof(w->loads->arriving));
	for (int i = 0; i < w->scenario->n_regions; i++)
		resolve_region(w, &w->regions[i]);
	for (int i = 0; i < w->scenario->scanner.n_networks; i++) {
		if (w->scanners[i].expires_s <= w->now_s && w->scenario->scanner.follows_dns)
			resolve(w, &w->scanners[i]);
	}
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
	request->is_safe = number == ANY || route->method == METHOD_GET;
	if (number == ANY)
		return;
	request->is_grpc = route->is_grpc;
	request->is_hit = route->hits > 0 && dice_unit(request->dice, DICE_HIT) < route->hits;
	set_path(request, route->path, route->style, (uint64_t)(rank * rank * rank * rank * 1e5));
}

static struct request new_request(const struct network *network, uint64_t dice)
{
	return (struct request){ .ip = network->ip,
				 .weight = 1,
				 .dice = dice,
				 .attempt_dice = dice,
				 .network = network };
}

static void send_request(struct world *w, const struct network *network, uint64_t dice, int at_ms)
{
	const struct region *home = &w->regions[network->home];
	struct request request = new_request(network, dice);

	request.weight = (float)region_weight(home->spec);
	set_route(w, &request,
		  pick(home->route_cumulative, w->scenario->n_routes, dice_unit(dice, DICE_ROUTE)));
	exchanges_add(w, &request, at_ms);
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
			     dice_u64(polls, region->n_polls++), (int)(fmax(0, at_s) * 1000));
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
		struct request request = new_request(network, dice);

		set_route(w, &request, ANY);
		set_path(&request, "/", PATH_NAMED,
			 dice_u64(dice, DICE_PATH) % (uint64_t)(scanner->n_paths ?: 100000));
		exchanges_add(w, &request, (int)(at_s * 1000));
	}
}

/* It comes from the region's largest network, among that network's other requests. */
static void send_poison(struct world *w, const struct fault *fault, int home)
{
	uint64_t stream = STREAM_POISON + 100 * (uint64_t)(fault - w->scenario->faults), dice;
	double at_s = 0;

	if (!w->regions[home].spec->n_networks || (fault->region != ANY && fault->region != home))
		return;
	stream = dice_u64(dice_u64(w->scenario->seed, stream + (uint64_t)home), (uint64_t)w->now_s);
	for (uint64_t k = 0; next_arrival(dice = dice_u64(stream, k), fault->poison.rps, &at_s);
	     k++) {
		struct request request = new_request(w->regions[home].networks, dice);

		set_route(w, &request, fault->subject);
		if (fault->poison.has_own_path)
			set_path(&request, "/export/", PATH_NUMBERED, dice_u64(dice, DICE_PATH));
		request.is_hit = false;
		request.poison = fault;
		exchanges_add(w, &request, (int)(at_s * 1000));
	}
}

struct result traffic_probe(struct world *w, int edge, int timeout_ms, uint64_t dice)
{
	struct request request = { .is_probe = true, .dice = dice, .attempt_dice = dice };
	int now_ms = w->now_ms;

	set_route(w, &request, w->scenario->probe == PROBE_FIRST_ROUTE ? 0 : ANY);
	request.is_hit = false;
	w->now_ms = w->now_s * 1000 + (int)(dice_u64(dice, DICE_AT) % 1000);
	struct result result = faults_serve(w, STEERED, &request, edge);
	w->now_ms = now_ms;
	if (result.took_ms > timeout_ms)
		return (struct result){ ENDING_GAVE_UP, .took_ms = timeout_ms };
	return result;
}

bool traffic_needs_all_policies(const struct world *w)
{
	const struct scenario *s = w->scenario;

	return s->faults->scope != SCOPE_NONE && w->now_s >= s->faults->start_s &&
	       w->now_s < scenario_end_s(s) + AFTERMATH_S;
}

void traffic_step(struct world *w)
{
	bool has_changed = faults_step(w);

	w->now_ms = w->now_s * 1000;
	if (w->now_s < BEGIN_S)
		return;
	if (w->now_s == BEGIN_S)
		start_clients(w);
	if (has_changed || (w->now_s == BEGIN_S && w->has_fault))
		oracle_plan(w);
	resolve_all(w);
	for (enum policy policy = 0; policy < N_POLICIES; policy++)
		origins_step(w, policy);
	oracle_step(w);
	for (int i = 0; i < w->scenario->n_regions; i++) {
		send_region(w, i);
		for (int k = 0; k < w->n_active; k++) {
			if (w->active[k]->symptom == SYMPTOM_POISON)
				send_poison(w, w->active[k], i);
		}
	}
	if (w->scenario->scanner.rps > 0 && w->now_s >= w->scenario->scanner.start_s)
		send_scans(w);
	exchanges_step(w);
}
