/* SPDX-License-Identifier: Apache-2.0
 *
 * cohorts: the measured client networks, grouped by the latency that each region would add for
 * them. Spillover assigns cohorts to regions. An immutable snapshot; any thread. Equal measurements
 * give equal cohorts, in whatever order they arrived.
 *
 * The networks of one /20 or /40 with the same first region stay together, because they may share a
 * resolver without ECS. They take a range of the cohort's positions in proportion to their weight.
 */
#pragma once

#include "gtm/proximity/region_latency.h"
#include "gtm/proximity/rtt_store.h"

enum { MAX_COHORTS = 2048, COHORT_POSITIONS = 1 << 15 };

struct cohort {
	uint64_t id;
	uint64_t weight; /* RTT samples */
	uint8_t first;   /* the region that its networks rank first */
	float added_ms[PROX_MAX_REGIONS];
};

struct cohorts {
	struct snapshot snapshot;
	struct region_latency latency; /* from which unmeasured paths were estimated */
	struct cohort_member *members; /* owned; sorted by key */
	size_t n_members, n;
	struct cohort all[];
};

/* Errors: -ENOMEM. */
int cohorts_new(const struct rtt_store *rtts, const struct region_latency *latency,
		struct cohorts **ret_cohorts);
struct cohorts *cohorts_ref(struct cohorts *cohorts); /* both accept NULL */
void cohorts_unref(struct cohorts *cohorts);

struct cohort_match {
	uint16_t cohort, position;
};
/* `hash` places a subnet within its range. A resolver without ECS stands for the whole range, and
 * gets its middle. Returns false if no network near the client is measured and ranks `first` first.
 * No allocation, no lock. */
bool cohorts_match(const struct cohorts *cohorts, const struct client_net *client, uint8_t first,
		   uint64_t hash, struct cohort_match *ret_match);
