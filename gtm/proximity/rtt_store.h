/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_store: all client networks whose latency the edges have measured, and the resulting proximity
 * map. It survives reloads that keep the baseline's fingerprint; each call takes the current
 * baseline. Pure. One thread at a time.
 */
#pragma once

#include "gtm/proximity/path_fault.h"

struct rtt_store;

/* Errors: -ENOMEM. */
int rtt_store_new(const struct geo_baseline *baseline, struct rtt_store **ret_rtts);
struct rtt_store *rtt_store_ref(struct rtt_store *rtts);
void rtt_store_unref(struct rtt_store *rtts); /* accepts NULL */

/* Rows of one region's digest. */
struct rtt_report {
	uint8_t region;
	uint16_t reporter;
	const struct digest_row *rows;
	size_t n_rows;
};
/* Returns the number of rows dropped for lack of space. */
size_t rtt_store_add(struct rtt_store *rtts, const struct geo_baseline *baseline,
		     const struct rtt_report *report, mono_t now);

/* Reviews the networks that are due, and rebuilds the map if needed. `open` has the regions that
 * may be explored. Errors: as prox_draft_end(); the last map stays, and the next call retries. */
int rtt_store_review(struct rtt_store *rtts, const struct geo_baseline *baseline,
		     struct steer_time moment, region_set open);
/* False if no edge has lately reported an arrival, so that there are no paths to review. */
bool rtt_store_has_paths(const struct rtt_store *rtts);
/* Call once a second. Errors: as rtt_store_review(). */
int rtt_store_review_paths(struct rtt_store *rtts, struct path_context *context);
const struct path_summary *rtt_store_path_summary(const struct rtt_store *rtts, size_t region);
/* The network whose path fault applies to this address, or NULL. Valid until the next review. */
const struct rtt_network *rtt_store_find_moved(const struct rtt_store *rtts, struct span ip);
/* Borrowed until the next review. */
struct prox_map *rtt_store_map(const struct rtt_store *rtts);

/* The network whose ranking the map uses for this address, or NULL. Valid until the next review. */
const struct rtt_network *rtt_store_find(const struct rtt_store *rtts,
					 const struct geo_baseline *baseline, struct span ip);
void rtt_store_each(const struct rtt_store *rtts,
		    void (*fn)(const struct rtt_network *network, void *arg), void *arg);

struct rtt_counts {
	size_t n_networks, n_explorations;
};
struct rtt_counts rtt_store_counts(const struct rtt_store *rtts);
