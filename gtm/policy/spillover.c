/* SPDX-License-Identifier: Apache-2.0
 *
 * spillover: adjusts the admission limits. Closing one moves clients, which may fill the next
 * region, so the search repeats until no region is too full, before any answer changes. Spare
 * capacity is therefore never allocated twice.
 */
#include "gtm/policy/spillover.h"

#include <math.h>

#include "core/base/obj.h"

enum { MAX_ROUNDS = 24, MOST_REGRETS = 5, REGRET_HOLDS = 4, LEAST_STEP = 5 };
#define SLACK      0.01 /* of a capacity: too little to move clients for */
#define CAUTION    0.1
#define MOST_LEVEL 0.97

enum {
	REPORT_LAG_MS = 3000, /* load smoothing at the edges, plus gossip delay */
	STRETCH = 6,          /* some resolvers keep an answer for this many TTLs */
	N_PASSES = 4,
};
#define STRETCHING_SHARE 0.05
#define TELLING_SHARE    0.25 /* of its own clients: with fewer, load reveals little demand */
#define LEAST_SHARE      0.01
#define FAR_TOO_MUCH     4.0
#define FADING           0.95 /* in each pass */

/* ---- load in flight ---- */

/* Clients are where the answers of the last TTL sent them. A history of the admitted shares is
 * therefore kept, to derive each region's own demand from the measured loads. */

struct admits room_admits(const struct room_site *site)
{
	int open = GATE_SHUT - site->closed;

	return (struct admits){
		.own_permille = (uint16_t)MIN(open, site->ceiling_permille),
		.guests_permille =
			(uint16_t)MIN(MAX(open - ALL_PERMILLE, 0), site->ceiling_permille),
		.rest = site->ceiling_permille,
	};
}

/* Drops the epoch that was shortest relative to its age. */
static void forget_one(struct room *room, mono_t now)
{
	double least = INFINITY;
	size_t gone = 0;

	for (size_t i = 1; i + 1 < room->n_past; i++) {
		double worth = (double)mono_diff_ms(room->epochs[i + 1].at, room->epochs[i].at) /
			       (double)(mono_diff_ms(now, room->epochs[i].at) + 1);

		gone = worth < least ? i : gone;
		least = fmin(least, worth);
	}
	size_t n_behind = --room->n_past - gone;
	memmove(&room->epochs[gone], &room->epochs[gone + 1], n_behind * sizeof(room->epochs[0]));
	for (struct room_site *site = room->sites; site < room->sites + room->n_sites; site++)
		memmove(&site->past[gone], &site->past[gone + 1], n_behind * sizeof(site->past[0]));
}

bool room_record(struct room *room, uint32_t ttl_s, mono_t now)
{
	bool is_same = room->n_past > 0;

	for (size_t i = 0; is_same && i < room->n_sites; i++) {
		const struct admits admits = room_admits(&room->sites[i]);

		is_same = memcmp(&admits, &room->sites[i].past[room->n_past - 1], sizeof(admits)) ==
			  0;
	}
	if (is_same)
		return false;
	if (room->n_past == ROOM_PAST)
		forget_one(room, now);
	for (size_t i = 0; i < room->n_sites; i++)
		room->sites[i].past[room->n_past] = room_admits(&room->sites[i]);
	room->epochs[room->n_past++] = (struct room_epoch){ now, ttl_s };
	return true;
}

/* The share of clients that have left an epoch, as far as the reported loads can show it. */
static double moved_on(const struct room *room, const struct room_conf *conf, size_t epoch,
		       mono_t now)
{
	if (epoch + 1 == room->n_past)
		return 0;
	if (conf->lag <= 0)
		return 1;
	double since_ms = (double)(mono_diff_ms(now, room->epochs[epoch + 1].at) - REPORT_LAG_MS);
	double n_ttls = fmax(0, since_ms) / (conf->lag * room->epochs[epoch].ttl_s * MS_PER_S);

	return 1 - (1 - STRETCHING_SHARE) * fmax(0, 1 - n_ttls) -
	       STRETCHING_SHARE * fmax(0, 1 - n_ttls / STRETCH);
}

/* Where each home's clients are, as far as the reported loads can show it. */
static void find_shares(const struct room *room, const struct room_conf *conf,
			const struct flow *flow, mono_t now, double *ret_shares)
{
	struct admits admits[STEER_MAX_REGIONS];
	double come = 1;

	memset(ret_shares, 0, room->n_sites * room->n_sites * sizeof(*ret_shares));
	for (size_t epoch = 0; epoch < room->n_past; epoch++) {
		double gone = moved_on(room, conf, epoch, now);

		if (gone >= come)
			continue;
		for (size_t i = 0; i < room->n_sites; i++)
			admits[i] = room->sites[i].past[epoch];
		flow_add_shares(flow, admits, come - gone, ret_shares);
		come = gone;
	}
}

static double unmodelled_rps(const struct room *room, const double *shares, size_t region)
{
	double rps = room->sites[region].usage.load_rps;

	for (size_t home = 0; home < room->n_sites; home++)
		rps -= room->sites[home].demand_rps * shares[home * room->n_sites + region];
	return rps;
}

/* A region that is down keeps its last demand. So does one that has moved most of its own clients
 * away, unless that demand is zero or far too high. */
static void learn_demand(struct room *room, const double *shares)
{
	for (size_t i = 0; i < N_PASSES * room->n_sites; i++) {
		size_t region = i % room->n_sites;
		struct room_site *site = &room->sites[region];
		double at_home = shares[region * room->n_sites + region];
		bool is_by_gate =
			site->closed > GATE_TO_GUESTS && site->ceiling_permille == ALL_PERMILLE;

		if (!site->is_measured || !site->ceiling_permille)
			continue;
		double more_rps = unmodelled_rps(room, shares, region);
		if (at_home >= TELLING_SHARE ||
		    (is_by_gate && at_home >= LEAST_SHARE && site->demand_rps <= 0))
			site->demand_rps = fmax(0, site->demand_rps + more_rps / at_home);
		else if (is_by_gate &&
			 site->demand_rps * at_home > FAR_TOO_MUCH * site->usage.load_rps)
			site->demand_rps *= FADING;
	}
}

void room_expect(struct room *room, const struct room_conf *conf, const struct flow *flow,
		 struct room_whole *wholes, mono_t now)
{
	double shares[STEER_MAX_REGIONS * STEER_MAX_REGIONS];
	double demand_rps[STEER_MAX_REGIONS] = { 0 }, loads_rps[STEER_MAX_REGIONS];
	struct admits admits[STEER_MAX_REGIONS] = { 0 };

	find_shares(room, conf, flow, now, shares);
	learn_demand(room, shares);
	for (size_t i = 0; i < room->n_sites; i++) {
		admits[i] = room_admits(&room->sites[i]);
		demand_rps[i] = room->sites[i].demand_rps;
	}
	flow_loads(flow, admits, demand_rps, loads_rps);
	for (size_t i = 0; i < room->n_sites; i++) {
		struct room_site *site = &room->sites[i];

		site->unmodelled_rps = site->is_measured ? unmodelled_rps(room, shares, i) : 0;
		site->expected_rps = fmax(0, loads_rps[i] + site->unmodelled_rps);
		wholes[i].expected_rps += site->expected_rps - site->usage.load_rps;
		wholes[i].movable_rps += site->expected_rps;
	}
}

/* ---- admission limits ---- */

struct sketch { /* tentative admission limits */
	const struct room *room;
	const struct flow *flow;
	const struct room_whole *wholes;
	uint16_t closed[STEER_MAX_REGIONS];
	struct admits admits[STEER_MAX_REGIONS];
	double demand_rps[STEER_MAX_REGIONS], loads_rps[STEER_MAX_REGIONS];
	double low, target, high; /* utilization thresholds; 1 is 100% */
};

static void try_gate(struct sketch *sketch, size_t region, int closed)
{
	const struct room_site site = { .ceiling_permille =
						sketch->room->sites[region].ceiling_permille,
					.closed = (uint16_t)closed };

	sketch->closed[region] = site.closed;
	sketch->admits[region] = room_admits(&site);
	flow_loads(sketch->flow, sketch->admits, sketch->demand_rps, sketch->loads_rps);
	for (size_t i = 0; i < sketch->room->n_sites; i++)
		sketch->loads_rps[i] =
			fmax(0, sketch->loads_rps[i] + sketch->room->sites[i].unmodelled_rps);
}

/* Binary search for the widest limit in the range that admits at most `most_rps`. */
static void fit_gate(struct sketch *sketch, size_t region, int widest, int narrowest,
		     double most_rps)
{
	while (widest < narrowest) {
		int middle = (widest + narrowest) / 2;

		try_gate(sketch, region, middle);
		if (sketch->loads_rps[region] <= most_rps)
			narrowest = middle;
		else
			widest = middle + 1;
	}
	try_gate(sketch, region, narrowest);
}

/* The load that the service may have in a region at utilization `level`. Spare capacity goes to the
 * first service that needs it; an excess is taken from all services in proportion to load. */
static double allowed_rps(const struct sketch *sketch, size_t region, double level)
{
	const struct room_site *site = &sketch->room->sites[region];
	const struct room_whole *whole = &sketch->wholes[region];
	double free_rps = level * whole->capacity_rps - whole->expected_rps;

	if (free_rps < 0 && whole->movable_rps > site->expected_rps)
		free_rps *= site->expected_rps / whole->movable_rps;
	return fmax(0, fmin(level * site->usage.capacity_rps, site->expected_rps + free_rps));
}

/* ---- utilization thresholds ---- */

static bool fits_at(const struct sketch *sketch, double level)
{
	double free_rps = 0;

	for (size_t i = 0; i < sketch->room->n_sites; i++) {
		const struct room_site *site = &sketch->room->sites[i];
		double its_rps = allowed_rps(sketch, i, level) - site->expected_rps;

		if (site->ceiling_permille)
			free_rps +=
				site->ceiling_permille < ALL_PERMILLE ? fmin(0, its_rps) : its_rps;
	}
	return free_rps >= 0;
}

/* If the total load exceeds the target, all regions aim for the same utilization. But none is
 * overloaded to relieve another: a flood at one region would take all of them down. */
static void find_levels(struct sketch *sketch, const struct room_conf *conf)
{
	double level = conf->target_pct / 100.0;

	while (level < MOST_LEVEL && !fits_at(sketch, level - SLACK))
		level *= 1 + SLACK;
	sketch->target = level;
	sketch->low = level * conf->low_pct / conf->target_pct;
	sketch->high = level * conf->high_pct / conf->target_pct;
	sketch->high = fmin(sketch->high, fmax(conf->high_pct / 100.0, (level + 1) / 2));
}

/* ---- closing and opening -------------------------------------------------------------------- */

static bool is_steered(const struct room_site *site)
{
	return site->is_measured && site->ceiling_permille;
}

static bool is_over(const struct sketch *sketch, size_t region, double level)
{
	return is_steered(&sketch->room->sites[region]) &&
	       sketch->loads_rps[region] > allowed_rps(sketch, region, level);
}

/* A large move may overshoot, because networks differ in size, and an undershoot is corrected
 * sooner. So a large move aims above the target, and so does a correction. */
static double aim_of(const struct sketch *sketch, size_t region)
{
	const struct room_site *site = &sketch->room->sites[region];
	double too_much =
		site->expected_rps / fmax(1, allowed_rps(sketch, region, sketch->high)) - 1;
	double band = sketch->high - sketch->target;

	return sketch->target + fmax(site->closed > GATE_TO_GUESTS ? band / 2 : 0,
				     fmin(CAUTION * too_much, band - SLACK));
}

/* Closes only as far as it helps: clients that no other region admits arrive anyway. */
static bool close_gate(struct sketch *sketch, size_t region)
{
	int closed = sketch->closed[region];
	double load_rps = sketch->loads_rps[region];

	try_gate(sketch, region, GATE_SHUT);
	fit_gate(sketch, region, closed, GATE_SHUT,
		 fmax(allowed_rps(sketch, region, aim_of(sketch, region)),
		      sketch->loads_rps[region] + SLACK * load_rps));
	return sketch->closed[region] != closed;
}

static void close_gates(struct sketch *sketch, mono_t now)
{
	bool has_moved = true;

	for (size_t round = 0; has_moved && round < MAX_ROUNDS; round++) {
		has_moved = false;
		for (size_t i = 0; i < sketch->room->n_sites; i++) {
			/* A region that gains load now is filled to the target, not to `high`. */
			bool is_moving =
				sketch->closed[i] != sketch->room->sites[i].closed ||
				sketch->loads_rps[i] >
					sketch->room->sites[i].expected_rps * (1 + 3 * SLACK);

			if (!is_moving && mono_before(now, sketch->room->sites[i].others_until))
				continue;
			if (is_over(sketch, i,
				    is_moving ? fmin(aim_of(sketch, i) + SLACK, sketch->high)
					      : sketch->high))
				has_moved |= close_gate(sketch, i);
		}
	}
}

/* True if the overload exceeds the spare capacity of the regions that admit spillover. */
static bool is_pressing(const struct sketch *sketch)
{
	double over_rps = 0, free_rps = 0;

	for (size_t i = 0; i < sketch->room->n_sites; i++) {
		double its_rps = allowed_rps(sketch, i, sketch->target) - sketch->loads_rps[i];

		if (is_over(sketch, i, sketch->high))
			over_rps -= its_rps;
		else if (sketch->admits[i].guests_permille == ALL_PERMILLE)
			free_rps += fmax(0, its_rps);
	}
	return over_rps > free_rps;
}

/* Fully opens every region with spare capacity; the closing pass then finds the right limits. */
static void open_wide(struct sketch *sketch)
{
	region_set roomy = 0;

	for (size_t i = 0; i < sketch->room->n_sites; i++) {
		if (is_steered(&sketch->room->sites[i]) &&
		    !is_over(sketch, i, sketch->target - 2 * SLACK))
			roomy |= region_bit(i);
	}
	for (size_t i = 0; i < sketch->room->n_sites; i++) {
		if (roomy & region_bit(i))
			try_gate(sketch, i, 0);
	}
}

/* Halfway to just above `low`: a returning client may be a large resolver that brings several times
 * the intended load. */
static double wanted_rps(const struct sketch *sketch, size_t region, double step)
{
	double load_rps = sketch->loads_rps[region];
	double end_rps = allowed_rps(sketch, region, fmin(sketch->low + SLACK, sketch->target));

	return fmin((load_rps + end_rps) / 2,
		    load_rps + step * sketch->room->sites[region].usage.capacity_rps);
}

/* A step is small in load and in width, because the model knows least about absent clients. But it
 * is never zero, or the model's estimate of them would never be corrected. */
static void open_gates(struct sketch *sketch, const struct room_conf *conf, mono_t now)
{
	for (size_t i = 0; i < sketch->room->n_sites; i++) {
		const struct room_site *site = &sketch->room->sites[i];
		double step = conf->step_pct / 100.0;

		if (!site->closed || !is_steered(site) || sketch->closed[i] != site->closed ||
		    mono_before(now, site->opens_at) || is_over(sketch, i, sketch->low))
			continue;
		fit_gate(sketch, i, MAX(0, site->closed - (int)(step * GATE_SHUT)),
			 MAX(0, site->closed - LEAST_STEP), wanted_rps(sketch, i, step));
	}
}

void room_move_gate(struct room_site *site, const struct room_conf *conf, uint16_t closed,
		    mono_t now)
{
	if (closed < site->closed) {
		site->opened_at = now;
		site->opens_at = mono_add_ms(now, conf->period_ms);
	} else if (closed > site->closed) {
		if (mono_before(MONO_ZERO, site->opened_at)) {
			bool regrets =
				mono_diff_ms(now, site->opened_at) < REGRET_HOLDS * conf->hold_ms;
			site->n_regrets =
				regrets ? (uint8_t)MIN(site->n_regrets + 1, MOST_REGRETS) : 0;
		}
		site->opened_at = MONO_ZERO;
		site->opens_at = mono_add_ms(now, conf->hold_ms << site->n_regrets);
	}
	site->closed = closed;
}

void room_settle(struct room *room, const struct room_conf *conf, const struct flow *flow,
		 struct room_whole *wholes, mono_t now)
{
	struct sketch sketch = { .room = room, .flow = flow, .wholes = wholes };
	bool has_moved = false;

	for (size_t i = 0; i < room->n_sites; i++) {
		sketch.closed[i] = room->sites[i].closed;
		sketch.admits[i] = room_admits(&room->sites[i]);
		sketch.demand_rps[i] = room->sites[i].demand_rps;
		sketch.loads_rps[i] = room->sites[i].expected_rps;
	}
	find_levels(&sketch, conf);
	if (is_pressing(&sketch))
		open_wide(&sketch);
	close_gates(&sketch, now);
	open_gates(&sketch, conf, now);
	for (size_t i = 0; i < room->n_sites; i++) {
		struct room_site *site = &room->sites[i];

		has_moved |= sketch.closed[i] != site->closed;
		room_move_gate(site, conf, sketch.closed[i], now);
		wholes[i].expected_rps += sketch.loads_rps[i] - site->expected_rps;
		wholes[i].movable_rps -= site->expected_rps;
		site->expected_rps = sketch.loads_rps[i];
	}
	room->round += has_moved;
}
