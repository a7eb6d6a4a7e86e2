/* SPDX-License-Identifier: Apache-2.0
 *
 * requests: simulates light traffic request by request, through the edges' windows and the GTM's
 * planner, in virtual time. The clients are nearest to Dublin, which has two edges, and obey the
 * TTL.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/outcome/outcome_windows.h"
#include "tests/unit/gtm/policy/bridge.h"

enum { N_EDGES = N_REGIONS + 1, MAX_NETWORKS = 64, MAX_DELAY_S = 32 };

struct client_network {
	uint32_t ip;
	int edge, expires_s;
};

struct world {
	struct bridge *bridge;
	struct rng rng;
	int now_s;

	/* What the test sets. */
	size_t n_networks;
	double rps, others_rps; /* of these networks; of each other region's own clients */
	uint32_t n_paths;
	double fails[N_REGIONS], capacity_rps[N_REGIONS];
	bool collapses;                             /* a region above its capacity serves nothing */
	double takes_ms[MAX_EDGES];                 /* give or take a quarter */
	double long_polls;                          /* the share of requests that take 25 s */
	double edge_fails[MAX_EDGES];               /* from SECOND on */
	bool hangs;                                 /* in Dublin, a failure is a stall */
	double broken_path_rps, broken_network_rps; /* in Dublin, whatever DNS says */
	int paris_broken_path_rps;
	size_t n_crawlers; /* networks that follow DNS */
	double crawler_rps, crawler_successes;
	bool crawls_known_urls; /* they differ from the users' only in IDs */
	bool paris_follows_dns; /* its own clients, while Dublin is out */
	bool dublin_is_large;   /* one of its edges reports the total */

	struct client_network networks[MAX_NETWORKS], crawlers[MAX_NETWORKS],
		parisians[MAX_NETWORKS];
	struct outcome_windows windows[MAX_EDGES];
	struct orders orders; /* no worker follows them: these edges have no rescue */
	bool has_answered_poll[MAX_EDGES];
	struct error_report reports[MAX_EDGES];
	double load_rps[MAX_EDGES], n_now[MAX_EDGES], served[N_REGIONS];
	struct late_sample {
		int edge;
		struct outcome_sample sample;
	} late[MAX_DELAY_S][512];
	size_t n_late[MAX_DELAY_S];

	/* Since count_from_now(). The first four count Dublin's clients. */
	int n_requests, n_failed, n_slow, n_moved;
	int n_all_requests, n_all_failed;
	int n_limited_s, n_ejected_s, n_cuts;
	unsigned shed[N_REGIONS];
	int cut_s[N_REGIONS];
};

/* 8 requests a second for one path, from 8, 20 or 64 networks. Other regions are idle for even
 * seeds. `top` is as for bridge_new(). No time has passed. */
struct world *world_cold(unsigned seed, const char *top);
/* Both have had 15 s of traffic. */
struct world *world_with(unsigned seed, const char *top);
struct world *world_new(unsigned seed);
void world_drop(struct world **world);
#define WORLD CLEANUP(world_drop) struct world *

void pass(struct world *w, int seconds);
void count_from_now(struct world *w);
static inline const struct error_status *status(const struct world *w, int region)
{
	return &bridge_standing(w->bridge, region)->errors;
}
