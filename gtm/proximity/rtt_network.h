/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_network: one client network's RTT measurements, its current ranking of regions, and its
 * latency exploration. Pure. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_digest.h"
#include "core/base/clock.h"
#include "gtm/proximity/rtt_rank.h"

/* The wall clock lets GTMs explore the same network in the same time slot. */
struct moment {
	mono_t now;
	int64_t wall_ms;
};

/* The latest measurement from one edge, or from a member that reports for several. */
struct reading {
	mono_t at;
	uint32_t rtt_us, spread_us, n_samples;
	uint16_t teller; /* distinguishes the reporters of one region */
	uint8_t region;
};
enum { TELLER_RECALLED = 0 }; /* loaded from this GTM's saved state */

struct network {
	net_key key;
	mono_t due_at;            /* for rtt_network_review() */
	struct reading *readings; /* owned */
	struct geo_place place;
	mono_t challenged_at[N_NEAR_WAYS]; /* since when another ranking is better; or MONO_NEVER */
	mono_t trials_from;                /* MONO_NEVER: no region is worth exploring */
	mono_t day_ends;    /* the end of the day in which explorations are counted */
	int64_t trial_turn; /* of the last exploration */
	uint32_t weight;    /* samples; 0: too few in any region */
	uint16_t n_trials, turn_shift;
	uint8_t n_in_vain; /* explorations since another region was last measured */
	uint8_t n_measured;
	uint8_t n_readings;
	uint8_t challenger[N_NEAR_WAYS]; /* the first region of that better ranking */
	uint8_t trial;                   /* this and `rankings` are as in struct prox_leaf */
	uint8_t orders[];
};

/* Returns NULL if out of memory. */
struct network *network_new(const struct ground *ground, net_key key);
void network_free(struct network *network);

/* Errors: -ENOMEM. */
int network_hear(struct network *network, const struct near_conf *conf,
		 const struct reading *reading);
/* Merges the readings into one row for each region. Returns the regions that have any. */
region_set network_rows(const struct network *network, mono_t now, struct digest_row *ret_rows);
/* The same as evidence, which is assessed if any region is measured. */
void network_evidence(const struct network *network, const struct ground *ground, mono_t now,
		      struct evidence *ret_evidence);
/* Expires old readings, ranks the regions, and starts or ends an exploration of a region in `open`.
 * Returns true if the map must change. */
bool network_review(struct network *network, const struct ground *ground, struct moment moment,
		    region_set open);
