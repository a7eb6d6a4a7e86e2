/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_network: one measured network of clients over time: what edges have told of it, the ranking
 * that is in force for it, and its trials. Pure. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_digest.h"
#include "core/base/clock.h"
#include "gtm/proximity/rtt_rank.h"

/* The wall clock only says whose turn it is for a trial, so that GTMs hold theirs together. */
struct moment {
	mono_t now;
	int64_t wall_ms;
};

/* The last word of one edge, or of one who speaks for many. */
struct reading {
	mono_t at;
	uint32_t rtt_us, spread_us, n_samples;
	uint16_t teller; /* tells those of one region apart */
	uint8_t region;
};
enum { TELLER_RECALLED = 0 }; /* we ourselves, in an earlier life */

struct network {
	net_key key;
	mono_t due_at;            /* for network_review() */
	struct reading *readings; /* owned */
	struct geo_place place;
	mono_t challenged_at[N_NEAR_WAYS]; /* since then another order is better; or MONO_NEVER */
	mono_t trials_from;                /* MONO_NEVER: the answer is clear */
	mono_t day_ends;                   /* that its trials are counted in */
	int64_t trial_turn;                /* of the last one */
	uint32_t weight;                   /* samples; 0: too few in any region */
	uint16_t n_trials, turn_shift;
	uint8_t n_in_vain; /* trials since a region was added to the measured */
	uint8_t n_measured;
	uint8_t n_readings;
	uint8_t challenger[N_NEAR_WAYS]; /* first in that better order */
	uint8_t trial;                   /* these two as in a struct near_leaf */
	uint8_t orders[];
};

/* NULL: no memory. */
struct network *network_new(const struct ground *ground, net_key key);
void network_free(struct network *network);

/* Errors: -ENOMEM. */
int network_hear(struct network *network, const struct near_conf *conf,
		 const struct reading *reading);
/* The readings, merged by region, each at its index. Returns those that have any. */
region_set network_rows(const struct network *network, mono_t now, struct digest_row *ret_rows);
/* The same; weighed if any region is measured. */
void network_evidence(const struct network *network, const struct ground *ground, mono_t now,
		      struct evidence *ret_evidence);
/* Forgets what is old, ranks, and begins or ends a trial at one of `open`. True: the map changes.
 */
bool network_review(struct network *network, const struct ground *ground, struct moment moment,
		    region_set open);
