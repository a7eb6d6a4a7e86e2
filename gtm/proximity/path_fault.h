/* SPDX-License-Identifier: Apache-2.0
 *
 * path_fault: ranks a region last for a client network that loses packets to it, or that DNS keeps
 * sending there although it has stopped arriving. Times are seconds of a monotonic clock. Pure. One
 * thread at a time. docs/internals/network-paths.md has the reasons.
 */
#pragma once

#include "cluster/latency/arrivals.h"
#include "gtm/proximity/rtt_ranking_exploration.h"
#include "gtm/proximity/sent_clients.h"

enum path_phase {
	PATH_USUAL,     /* the ranking is unchanged */
	PATH_AVOIDED,   /* `region` is ranked last */
	PATH_RETRIED,   /* it has its rank again, until an answer has sent clients there */
	PATH_PROBATION, /* they have arrived */
};

struct path_fault {
	enum path_phase phase;
	uint8_t region;    /* in PATH_USUAL: the suspect, or NO_REGION */
	bool is_loss;      /* otherwise the network has stopped arriving */
	bool is_confirmed; /* it has arrived in another region since `moved_s` */
	bool takes_group;  /* its /20 or /40 follows it, because `region` serves nobody there */
	int32_t moved_s;
	int32_t phase_s; /* when the phase or the suspicion began */
	int32_t retry_s;
	int32_t ignores_loss_until_s;
	int32_t last_s;       /* the latest arrival in any region */
	struct arrivals in[]; /* by region */
};

struct path_context {
	const struct geo_baseline *baseline;
	const struct sent_clients *sent;
	int32_t now_s;
	int64_t wall_s;
	int32_t refresh_s;                /* within this time, a busy resolver queries every GTM */
	region_set up;                    /* for any service */
	region_set spare;                 /* with spare capacity */
	bool sees_all;                    /* every edge reports arrivals */
	uint32_t edges[PROX_MAX_REGIONS]; /* changes when DNS gains or loses an edge's address */
	int32_t changed_s[PROX_MAX_REGIONS]; /* set by rtt_store_review_paths() */
};

/* The networks that have moved away from one region. */
enum { PATH_MAX_LISTED = 8 };
struct path_summary {
	size_t n_seen; /* all networks that have lately arrived there, moved or not */
	size_t n_moved, n_lossy;
	net_key listed[PATH_MAX_LISTED]; /* the lowest of the moved ones */
};

/* Adds the path of a row from the region. Errors: -ENOMEM. */
int path_fault_add(struct rtt_network *network, size_t n_regions, uint8_t region,
		   const struct digest_row *row, mono_t now);

/* `group` has the networks of one /20 or /40. Adds to `summaries`, one for each region. Returns
 * true if the map must change. */
bool path_faults_review(struct rtt_network *const *group, size_t n,
			const struct path_context *context, struct path_summary *summaries);
/* Writes over the group's rankings. */
void path_faults_write(struct rtt_network *const *group, size_t n, struct prox_draft *draft);
