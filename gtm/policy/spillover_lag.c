/* SPDX-License-Identifier: Apache-2.0
 *
 * spillover_lag: estimates the load in flight. Clients are where the answers of the last TTL sent
 * them, so a history of admitted shares is kept, to derive each region's demand from measured
 * loads.
 */
#include "gtm/policy/spillover.h"

#include <math.h>

#include "core/base/obj.h"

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
