/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_ranking_exploration: one client network's RTT measurements, its current ranking of regions,
 * and its latency exploration. Pure. One thread at a time. docs/internals/steering.md has the
 * reasons.
 */
#pragma once

#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/clock.h"
#include "gtm/proximity/proximity_map.h"

/* How well a network's GeoIP location agrees with its measurements. */
enum geo_trust {
	TRUST_HIGH,
	TRUST_LOW,  /* the nearest region is much slower than its distance explains */
	TRUST_NONE, /* no location, or an RTT below the speed-of-light bound */
};

struct rtt_evidence {
	region_set measured; /* with enough samples */
	struct region_rtt {
		double rtt_ms, error_ms;
		uint32_t n_samples, age_s; /* 0 samples: nothing is known */
	} of[PROX_MAX_REGIONS];
	double km[PROX_MAX_REGIONS]; /* by geography; < 0: unknown */

	/* Set by rtt_assess(). */
	uint8_t best, home; /* among the measured: the fastest, and the nearest by geography */
	enum geo_trust trust;
};

/* The region in `open` that most likely beats the best, or NO_REGION if none can. Needs a
 * measured region. */
uint8_t rtt_candidate(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
		      region_set open);

/* The wall clock lets GTMs explore the same network in the same time slot. */
struct steer_time {
	mono_t now;
	int64_t wall_ms;
};

/* The latest measurement from one edge, or from a member that reports for several. */
struct rtt_reading {
	mono_t at;
	uint32_t rtt_us, spread_us, n_samples;
	uint16_t reporter; /* distinguishes the reporters of one region */
	uint8_t region;
};
enum { REPORTER_SAVED = 0 }; /* loaded from this GTM's saved state */

struct rtt_network {
	net_key key;
	mono_t due_at;                /* for rtt_network_review() */
	struct rtt_reading *readings; /* owned */
	struct path_fault *fault;     /* owned; NULL: no edge has lately reported an arrival */
	struct geo_place place;
	mono_t challenged_at[N_RANK_MODES]; /* since when another ranking is better; or MONO_NEVER
					     */
	mono_t explore_from;                /* MONO_NEVER: no region is worth exploring */
	mono_t day_ends;      /* the end of the day in which explorations are counted */
	int64_t explore_slot; /* of the last exploration */
	uint32_t weight;      /* samples; 0: too few in any region */
	uint16_t n_explorations, slot_shift;
	uint8_t n_fruitless; /* explorations since another region was last measured */
	uint8_t n_measured;
	uint8_t n_readings;
	uint8_t challenger[N_RANK_MODES]; /* the first region of that better ranking */
	uint8_t exploring;                /* this and `rankings` are as in struct prox_leaf */
	uint8_t rankings[];               /* followed by rtt_network_added_ms() */
};

/* For each region, how much slower it is than the first of RANK_BY_ALL. Valid if `weight` is set.
 * ADDED_MS_UNKNOWN: it is unmeasured, and too far away for an estimate from the location. */
enum { ADDED_MS_UNKNOWN = UINT8_MAX };
static inline const uint8_t *rtt_network_added_ms(const struct rtt_network *network,
						  size_t n_regions)
{
	return network->rankings + N_RANK_MODES * n_regions;
}

/* Returns NULL if out of memory. */
struct rtt_network *rtt_network_new(const struct geo_baseline *baseline, net_key key);
void rtt_network_free(struct rtt_network *network);

/* Errors: -ENOMEM. */
int rtt_network_add(struct rtt_network *network, const struct latency_conf *conf,
		    const struct rtt_reading *reading);
/* Merges the readings into one row for each region. Returns the regions that have any. */
region_set rtt_network_rows(const struct rtt_network *network, mono_t now,
			    struct digest_row *ret_rows);
/* The same as evidence, which is assessed if any region is measured. */
void rtt_network_evidence(const struct rtt_network *network, const struct geo_baseline *baseline,
			  mono_t now, struct rtt_evidence *ret_evidence);
/* Expires old readings, ranks the regions, and starts or ends an exploration of a region in `open`.
 * Returns true if the map must change. */
bool rtt_network_review(struct rtt_network *network, const struct geo_baseline *baseline,
			struct steer_time moment, region_set open);
