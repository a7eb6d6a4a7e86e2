/* SPDX-License-Identifier: Apache-2.0
 *
 * proximity_map: pins, measured latency and geography in one prefix tree, so that a query costs one
 * match. An immutable snapshot; any thread. The first map has pins and geography; each later one is
 * a copy of the previous one with some networks overwritten. The *baseline* holds the first map and
 * the distances between regions.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/proximity/geoip_ranking.h"

enum { PROX_MAX_REGIONS = GEO_MAX_REGIONS, NO_REGION = UINT8_MAX };

typedef uint64_t region_set; /* bit i: the i-th configured region */
static inline region_set region_bit(size_t region)
{
	return (region_set)1 << region;
}

/* Regions are ranked for a client by latency and geography, or by latency alone. */
enum rank_mode { RANK_BY_ALL, RANK_BY_LATENCY, N_RANK_MODES };

struct prox_pin {
	const struct prefix *clients;
	size_t n_clients;
	const uint8_t *regions; /* in the order in which they are tried */
	size_t n_regions;
};

struct prox_leaf {
	uint32_t base;      /* the index of the leaf that would be here without measurements */
	uint16_t pin;       /* 1 + the index of the first matching pin; 0: none */
	uint8_t exploring;  /* the region that its clients are exploring; or NO_REGION */
	uint8_t impaired;   /* a region that its clients avoid or are retrying; or NO_REGION */
	bool is_known;      /* the database locates it, or it is a measured private network */
	uint8_t rankings[]; /* all regions, the best first, once for each enum rank_mode */
};

struct prox_map;

struct prox_map *prox_map_ref(struct prox_map *map);
void prox_map_unref(struct prox_map *map); /* accepts NULL */

struct prox_match {
	const struct prox_leaf *leaf; /* borrowed from the map */
	uint8_t scope_bits; /* the shortest prefix of the address that maps only to this leaf */
};
/* Of an address of 4 or 16 bytes. No allocation, no lock. */
struct prox_match prox_map_match(const struct prox_map *map, struct span ip);
/* The leaf that would be in this one's place without measurements. */
const struct prox_leaf *prox_map_base(const struct prox_map *map, const struct prox_leaf *leaf);

/* The next map, under construction. prox_draft_end() returns its first error. One thread. */
struct prox_draft;

/* Errors: -ENOMEM. */
int prox_draft_new(const struct prox_map *before, struct prox_draft **ret_draft);
/* Reverts a prefix to its ranking without measurements. */
void prox_draft_clear(struct prox_draft *draft, const struct prefix *where);
void prox_draft_set(struct prox_draft *draft, const struct prefix *where, const uint8_t *rankings,
		    uint8_t exploring);
/* Sets `impaired`, ends any exploration, and with `is_avoided` ranks the region last. */
void prox_draft_impair(struct prox_draft *draft, const struct prefix *where, uint8_t region,
		       bool is_avoided);
/* Frees the draft. Errors: -ENOMEM, -ENOBUFS (the tree is too large). */
int prox_draft_end(struct prox_draft *draft, struct prox_map **ret_map);

/* ---- the baseline ---- */

/* The distances and rankings that are known before any latency is measured. Built
 * with a configuration, then read-only; any thread.
 */

/* `steering.latency` */
struct latency_conf {
	uint32_t min_samples, margin_pct, max_networks;
	int64_t margin_ms, hold_ms, max_age_ms, trial_ms;
	double trial_pct;
};

struct geo_baseline {
	/* Set by the caller; borrowed. */
	const struct latency_conf *conf;
	const char *names[PROX_MAX_REGIONS];
	struct geo_place places[PROX_MAX_REGIONS];
	size_t n_regions;
	const struct prox_pin *pins;
	size_t n_pins;
	const struct geo_ranking *geo; /* NULL: none */
	bool ranks_by_latency;         /* a name uses RANK_BY_LATENCY */

	/* Set by baseline_init(). */
	float km[PROX_MAX_REGIONS][PROX_MAX_REGIONS];           /* between regions; < 0: unknown */
	uint8_t neighbours[PROX_MAX_REGIONS][PROX_MAX_REGIONS]; /* itself, then the nearest first */
	struct prox_map *map;                                   /* a reference */
	uint64_t fingerprint; /* equal for baselines that can share measurements */
};

/* Errors: -ENOMEM. */
int baseline_init(struct geo_baseline *baseline);
void baseline_fini(struct geo_baseline *baseline);
/* Returns the region's index, or NO_REGION. */
uint8_t baseline_region(const struct geo_baseline *baseline, struct span name);
