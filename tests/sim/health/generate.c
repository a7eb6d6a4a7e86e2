/* SPDX-License-Identifier: Apache-2.0
 *
 * generate: draws a scenario from a seed. Any change here outdates the stored baselines.
 */
#include <math.h>

#include "core/base/rng.h"
#include "tests/sim/health/world.h"

enum {
	/* A run costs about its requests plus EDGE_COST for each edge and second. */
	MAX_COST = 250000,
	EDGE_COST = 6,
	USUAL_TAIL_S = 120,
	MAX_FAULT_S = 3600,
};

static bool chance(struct rng *rng, double p)
{
	return rng_unit(rng) < p;
}

static int between(struct rng *rng, int low, int high)
{
	return low + (int)rng_below(rng, (uint64_t)high - (uint64_t)low + 1);
}

static double log_uniform(struct rng *rng, double low, double high)
{
	return low * pow(high / low, rng_unit(rng));
}

static int weighted(struct rng *rng, const int *weights, int n)
{
	int sum = 0, i = 0;

	for (int k = 0; k < n; k++)
		sum += weights[k];
	for (int left = between(rng, 0, sum - 1); left >= weights[i]; i++)
		left -= weights[i];
	return i;
}

/* ---- the world ---- */

static void draw_routes(struct rng *rng, struct scenario *s, double grpc)
{
	static const struct route usual[SIM_ROUTES - 2] = {
		{ "/" },
		{ "/api/orders/", PATH_NUMBERED },
		{ "/wiki/", PATH_NAMED },
		{ "/api/checkout", .method = METHOD_POST },
		{ "/search" },
		{ "/api/cart/", PATH_NUMBERED, .method = METHOD_PUT },
		{ "/shop/item/", PATH_NAMED },
		{ "/api/orders/", PATH_NUMBERED, .method = METHOD_POST },
		{ "/account" },
		{ "/news/today" },
	};
	static const char *const calls[ARRAY_LEN(usual)] = {
		"/shop.Shop/Get",  "/shop.Shop/List", "/shop.Cart/Add", "/shop.Cart/Pay",
		"/shop.Shop/Find", "/shop.Cart/Drop", "/shop.User/Get", "/shop.User/Set",
		"/shop.News/Get",  "/shop.News/List",
	};
	int n_hosts = between(rng, 1, 3);
	double hits = chance(rng, 0.3) ? 0.3 + 0.65 * rng_unit(rng) : 0;
	double errors_5xx = chance(rng, 0.5) ? log_uniform(rng, 0.0002, 0.005) : 0;

	s->n_routes = between(rng, 1, ARRAY_LEN(usual));
	for (int i = 0; i < s->n_routes; i++) {
		struct route *route = &s->routes[i];

		*route = usual[i];
		if (grpc > 0 && (i == s->n_routes - 1 || chance(rng, grpc)))
			*route = (struct route){ calls[i], .method = METHOD_POST, .is_grpc = true };
		route->host = i < n_hosts ? i : between(rng, 0, n_hosts - 1);
		route->usual_ms = (int)log_uniform(rng, 10, 400);
		route->hits = route->method == METHOD_GET && chance(rng, 0.7) ? hits : 0;
		route->errors_4xx = chance(rng, 0.6) ? log_uniform(rng, 0.002, 0.15) : 0;
		route->errors_5xx = errors_5xx;
	}
	if (chance(rng, 0.3))
		s->routes[s->n_routes++] =
			(struct route){ "/report", .usual_ms = between(rng, 1500, 6000) };
	if (chance(rng, s->faults->scope == SCOPE_NONE ? 0.5 : 0.15))
		s->routes[s->n_routes++] =
			(struct route){ "/poll", .usual_ms = between(rng, 20000, 50000),
					.is_long_poll = true };
	s->clients_end_polls = chance(rng, 0.4);
	s->poll_events = chance(rng, 0.2) ? 0 : 0.9 * rng_unit(rng);
	s->has_prompt_events = chance(rng, 0.5);
}

static void draw_route_shares(struct rng *rng, struct scenario *s)
{
	for (int k = 0; k < s->n_routes; k++) {
		double weight = s->routes[k].usual_ms > MS_PER_S ? log_uniform(rng, 0.01, 0.3)
				: k                              ? log_uniform(rng, 0.05, 2)
								 : log_uniform(rng, 0.3, 2);
		int only = k && chance(rng, 0.25) ? between(rng, 0, MIN(s->n_regions - 1, 2)) : ANY;

		for (int i = 0; i < s->n_regions; i++)
			s->regions[i].routes[k] =
				only == ANY || only == i ? weight * log_uniform(rng, 0.4, 2.5) : 0;
	}
	for (struct region_spec *r = s->regions; r < s->regions + s->n_regions; r++) {
		double sum = 0;

		for (int k = 0; k < s->n_routes; k++)
			sum += r->routes[k];
		for (int k = 0; k < s->n_routes; k++)
			r->routes[k] /= sum;
	}
}

/* All other regions have no clients, or each may have none. */
static void draw_idle_regions(struct rng *rng, struct scenario *s)
{
	s->is_active_passive = chance(rng, 0.08);
	double idle = s->is_active_passive || chance(rng, 0.1) ? 1 : chance(rng, 0.1) ? 0.5 : 0;

	for (int i = 1; i < s->n_regions; i++) {
		if (!chance(rng, idle))
			continue;
		s->regions[i].rps = 0;
		s->regions[i].n_networks = 0;
	}
}

static void draw_regions(struct rng *rng, struct scenario *s)
{
	static const int edge_odds[REGION_EDGES] = { 25, 35, 18, 7, 5, 10 };
	bool are_alike = chance(rng, 0.5);
	double periodic = chance(rng, 0.25) ? (chance(rng, 0.5) ? 1 : 0.5) : 0;

	s->n_regions = chance(rng, 0.85) ? between(rng, 2, 4) : (int)log_uniform(rng, 5, 21);
	for (struct region_spec *r = s->regions; r < s->regions + s->n_regions; r++) {
		r->n_edges = 1 + weighted(rng, edge_odds, REGION_EDGES);
		r->rps = log_uniform(rng, 0.5, 1000);
		r->n_networks = (int)log_uniform(rng, 1, 1001);
		if (are_alike && r > s->regions) {
			r->rps = fmin(1000, fmax(0.5, s->regions->rps * log_uniform(rng, 0.3, 3)));
			r->n_networks = (int)fmin(1000, 1 + s->regions->n_networks *
									log_uniform(rng, 0.3, 3));
		}
		r->skew = 1.2 * rng_unit(rng);
		r->periodic = periodic;
	}
	draw_idle_regions(rng, s);
	if (chance(rng, 0.15))
		s->regions[between(rng, 0, 1)].extra_ms = between(rng, 300, 1800);
	s->n_gtms = between(rng, 1, SIM_GTMS);
	bool has_control = chance(rng, 0.4);
	for (int i = 0, first = between(rng, 0, s->n_regions - 1); i < s->n_gtms; i++)
		s->gtm_regions[i] = has_control ? CONTROL : (first + i) % s->n_regions;
}

static double cost_per_s(const struct scenario *s)
{
	double cost = 0;

	for (const struct region_spec *r = s->regions; r < s->regions + s->n_regions; r++)
		cost += fmin(r->rps, DRAWN_PER_EDGE * r->n_edges) + EDGE_COST * r->n_edges;
	return cost;
}

/* A long fault gets a small world: first the other regions' rates shrink, then the duration. */
static int fit_budget(struct scenario *s, int duration_s)
{
	for (int round = 0; round < 3; round++) {
		if (cost_per_s(s) * (WARM_S + duration_s + USUAL_TAIL_S) <= MAX_COST)
			return duration_s;
		for (int i = 1; i < s->n_regions; i++)
			s->regions[i].rps =
				fmin(s->regions[i].rps, fmax(0.5, s->regions[i].rps / 2));
	}
	return MIN(duration_s, MAX(150, (int)(MAX_COST / cost_per_s(s)) - WARM_S - USUAL_TAIL_S));
}

/* A configured capacity is true, and so far above each edge's load that nothing spills over. */
static void draw_capacities(struct rng *rng, struct scenario *s)
{
	bool is_tight = chance(rng, 0.2), is_configured = chance(rng, 0.2);
	double total_rps = 0;

	for (int i = 0; i < s->n_regions; i++)
		total_rps += s->regions[i].rps;
	for (struct region_spec *r = s->regions; r < s->regions + s->n_regions; r++) {
		r->capacity_rps = is_tight ? r->rps * log_uniform(rng, 1.2, 3) : 3 * total_rps;
		if (is_tight && r->rps <= 0) /* a standby, which may be smaller */
			r->capacity_rps = s->regions->rps * log_uniform(rng, 0.5, 2);
		r->reports_capacity =
			is_configured && r->capacity_rps >= 2 * r->rps + 20 &&
			(r->n_edges == 1 || r->capacity_rps >= 1.5 * r->n_edges * r->rps);
	}
}

/* ---- faults ---- */

static void draw_kind(struct rng *rng, struct fault *fault)
{
	static const int scope_odds[N_SCOPES] = { 8, 16, 25, 7, 13, 5, 10, 6, 10 };
	/* clang-format off */
	static const int odds[N_SCOPES][N_SYMPTOMS] = {
		/*                     5xx 4xx gRPC slow hang cut over stop poison hole loss full stuck MTU cert */
		[SCOPE_NONE]       = { 1 },
		[SCOPE_EDGE]       = { 6,  3,  3,   4,   3,   3,  2,   3,   0,     3,   3,   3,   1,    1,  1 },
		[SCOPE_REGION]     = { 6,  3,  3,   4,   3,   3,  5,   3,   4,     3,   3,   1,   0,    1,  1 },
		[SCOPE_HOST]       = { 6,  3,  2,   3,   3,   2 },
		[SCOPE_ROUTE]      = { 6,  3,  2,   3,   3,   2 },
		[SCOPE_METHOD]     = { 6,  3,  0,   3,   3,   2 },
		[SCOPE_CLIENTS]    = { 6,  3,  2,   3,   2,   2,  0,   0,   0,     2,   2 },
		[SCOPE_LINK]       = { [SYMPTOM_BLACK_HOLE] = 1, [SYMPTOM_LOSS] = 2 },
		[SCOPE_EVERYWHERE] = { 6,  2,  2,   4,   3,   2,  3,   2,   1,     0,   2,   1 },
	};
	/* clang-format on */

	fault->scope = (enum scope)weighted(rng, scope_odds, N_SCOPES);
	fault->symptom = (enum symptom)weighted(rng, odds[fault->scope], N_SYMPTOMS);
}

static void draw_symptom(struct rng *rng, struct fault *fault)
{
	static const unsigned statuses[2][4] = { { 500, 502, 503, 504 }, { 404, 404, 403, 400 } };

	fault->share = chance(rng, 0.5) ? 1 : log_uniform(rng, 0.03, 1);
	fault->status = statuses[fault->symptom == SYMPTOM_4XX][between(rng, 0, 3)];
	fault->is_trailers_only = chance(rng, 0.3);
	fault->is_expired = chance(rng, 0.5);
	fault->is_sticky = fault->symptom == SYMPTOM_4XX || chance(rng, 0.5);
	if (fault->symptom != SYMPTOM_CERTIFICATE && chance(rng, 0.12)) {
		fault->on_s = (int)log_uniform(rng, 2, 61);
		fault->off_s = (int)log_uniform(rng, 2, 121);
	}
	if (fault->symptom == SYMPTOM_SLOW) {
		fault->delay_ms =
			chance(rng, 0.1) ? between(rng, 50, 300) : between(rng, 2700, 8000);
		fault->ramp_s = chance(rng, 0.2) ? between(rng, 5, 20) : 0;
	} else if (fault->symptom == SYMPTOM_OVERLOAD) {
		fault->share = log_uniform(rng, 0.1, 0.8);
	} else if (fault->symptom == SYMPTOM_LOSS) {
		fault->share = log_uniform(rng, 0.02, 0.6);
	} else if (fault->symptom == SYMPTOM_STUCK) {
		fault->share = 1.0 / between(rng, 1, 4);
	} else if (fault->symptom >= SYMPTOM_STOPPED) {
		fault->share = 1;
		fault->delay_ms = chance(rng, 0.3) ? 2000 : 0;
	}
}

/* A route that the region's clients use, and that can have the symptom if any can. */
static int draw_route(struct rng *rng, const struct scenario *s, int region, bool needs_grpc)
{
	for (int tries = 0; tries < 100; tries++) {
		int k = between(rng, 0, s->n_routes - 1);

		if (s->regions[region].routes[k] > 0 && !s->routes[k].is_long_poll &&
		    (s->routes[k].is_grpc || !needs_grpc))
			return k;
	}
	return 0;
}

/* It would keep between a third of the origins down and three times all of them. */
static struct poison draw_poison(struct rng *rng, const struct scenario *s)
{
	struct poison poison = { .down_ms = (int)log_uniform(rng, 2000, 20000) };

	poison.rps = s->n_origins * log_uniform(rng, 0.33, 3) * 1000 / poison.down_ms;
	poison.blocks = chance(rng, 0.5);
	poison.has_own_path = chance(rng, 0.7);
	return poison;
}

static void draw_place(struct rng *rng, const struct scenario *s, struct fault *fault, int region)
{
	int route = draw_route(rng, s, region, fault->symptom == SYMPTOM_GRPC);
	bool is_partial = fault->scope >= SCOPE_HOST && fault->scope <= SCOPE_CLIENTS;
	bool has_gtm_elsewhere = false;

	fault->region =
		fault->scope == SCOPE_EVERYWHERE || (is_partial && chance(rng, 0.4)) ? ANY : region;
	fault->edge =
		fault->scope == SCOPE_EDGE ? between(rng, 0, s->regions[region].n_edges - 1) : ANY;
	fault->subject = fault->scope == SCOPE_HOST     ? s->routes[route].host
			 : fault->scope == SCOPE_METHOD ? (int)s->routes[route].method
							: route;
	fault->clients = log_uniform(rng, 0.02, 0.6);
	if (fault->symptom == SYMPTOM_POISON)
		fault->poison = draw_poison(rng, s);
	if (fault->scope == SCOPE_LINK) {
		int gtm_region = s->gtm_regions[between(rng, 0, s->n_gtms - 1)];

		fault->subject =
			gtm_region != region && chance(rng, 0.5)
				? gtm_region
				: (region + between(rng, 1, s->n_regions - 1)) % s->n_regions;
	}
	for (int i = 0; i < s->n_gtms; i++)
		has_gtm_elsewhere |= s->gtm_regions[i] != region;
	fault->kills_gossip = fault->symptom == SYMPTOM_BLACK_HOLE && chance(rng, 0.5) &&
			      (fault->scope == SCOPE_EDGE ||
			       (fault->scope == SCOPE_REGION && has_gtm_elsewhere && region == 0));
}

static void draw_overlap(struct rng *rng, struct scenario *s)
{
	const struct fault *first = s->faults;
	int at_s = between(rng, first->start_s, MIN(first->end_s, first->start_s + 300));

	if (chance(rng, 0.25))
		s->event = (struct restart){ (enum event_kind)between(rng, 1, EVENT_GTM_RELOAD),
					     at_s, between(rng, 0, 10), chance(rng, 0.8) };
	if (first->scope == SCOPE_NONE || !chance(rng, 0.12))
		return;
	struct fault *second = &s->faults[s->n_faults++];
	while (second->scope == SCOPE_NONE)
		draw_kind(rng, second);
	draw_symptom(rng, second);
	draw_place(rng, s, second, between(rng, 0, s->n_regions - 1));
	second->start_s = at_s;
	second->end_s = at_s + (int)log_uniform(rng, 1, MAX(120, first->end_s - at_s));
}

static void draw_scanner(struct rng *rng, struct scenario *s)
{
	static const unsigned statuses[] = { 404, 404, 403, 500, 500 };

	s->scanner.rps = fmin(50, s->regions->rps * log_uniform(rng, 0.05, 3));
	s->scanner.region = chance(rng, 0.7) ? 0 : 1;
	s->scanner.n_networks = (int)log_uniform(rng, 1, SIM_SCANNERS + 1);
	s->scanner.start_s = chance(rng, 0.3) ? 0 : s->faults->start_s - between(rng, 0, 20);
	s->scanner.n_paths = chance(rng, 0.5) ? 0 : between(rng, 3, 50);
	s->scanner.status = statuses[between(rng, 0, ARRAY_LEN(statuses) - 1)];
	s->scanner.follows_dns = chance(rng, 0.5);
}

/* Some faults are there before the first probe, and some begin with the first requests. */
static int draw_start_s(struct rng *rng)
{
	if (chance(rng, 0.9))
		return WARM_S + between(rng, 0, 10);
	return chance(rng, 0.5) ? 1 : BEGIN_S + between(rng, 0, 5);
}

static void draw_reactions(struct rng *rng, struct scenario *s)
{
	if (chance(rng, 0.4))
		s->queue_ms = (int)log_uniform(rng, 500, 8000);
	if (chance(rng, 0.3)) {
		s->n_retries = between(rng, 1, 3);
		s->backoff_ms = (int)log_uniform(rng, 50, 2000);
	}
	if (s->routes[s->n_routes - 1].is_long_poll && chance(rng, 0.3))
		s->quiet_from_s = WARM_S + between(rng, -20, 20);
}

int scenario_drift_ms(uint64_t seed)
{
	return seed % 6 ? (int)(20 * pow(25, dice_unit(seed, 1))) : 0;
}

void scenario_generate(uint64_t seed, struct scenario *s)
{
	struct rng state, *rng = &state;
	struct fault *fault = s->faults;

	rng_seed(rng, seed);
	*s = (struct scenario){ .seed = rng_u64(rng), .n_faults = 1 };
	draw_kind(rng, fault);
	draw_symptom(rng, fault);
	draw_regions(rng, s);
	bool has_grpc = chance(rng, 0.15) || fault->symptom == SYMPTOM_GRPC;
	draw_routes(rng, s, has_grpc ? (chance(rng, 0.5) ? 1 : 0.4) : 0);
	draw_route_shares(rng, s);
	s->n_origins = between(rng, 2, SIM_ORIGINS);
	draw_place(rng, s, fault, 0);
	draw_reactions(rng, s);
	fault->start_s = draw_start_s(rng);
	fault->end_s = MAX(fault->start_s, (int)BEGIN_S) +
		       fit_budget(s, (int)log_uniform(rng, 1, MAX_FAULT_S + 1));
	draw_capacities(rng, s);
	draw_overlap(rng, s);
	if (chance(rng, fault->scope == SCOPE_NONE ? 0.6 : 0.15))
		draw_scanner(rng, s);
	s->ttl_s = chance(rng, 0.7) ? 30 : chance(rng, 0.6) ? 5 : 60;
	s->period_s = (int)log_uniform(rng, 1, 31);
	s->drift_ms = scenario_drift_ms(seed);
	s->client_timeout_ms = chance(rng, 0.5) ? 10000 : 30000;
	s->overstayers = chance(rng, 0.6) ? 0.08 * rng_unit(rng) : 0;
	s->has_rescue = chance(rng, 0.5);
	if (chance(rng, 1.0 / 3))
		s->probe = chance(rng, 0.5) || s->routes->is_grpc ? PROBE_HEALTH_PATH
								  : PROBE_FIRST_ROUTE;
}
