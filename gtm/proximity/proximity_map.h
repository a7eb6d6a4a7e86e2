/* SPDX-License-Identifier: Apache-2.0
 *
 * proximity_map: pins, measured latency and geography in one prefix tree, so that a query costs one
 * match. An immutable snapshot; any thread. The first is made of pins and geography; each further
 * one is the one before with some networks painted over.
 */
#pragma once

#include "core/event/snapshot.h"
#include "gtm/proximity/geoip.h"

enum { NEAR_MAX_REGIONS = GEO_MAX_REGIONS, NO_REGION = UINT8_MAX };

typedef uint64_t region_set; /* bit i: the i-th of the configuration */
static inline region_set region_bit(size_t region)
{
	return (region_set)1 << region;
}

/* The two ways in which regions are ranked for a client: by all that is known, and by what was
 * measured alone. */
enum near_way { NEAR_BY_ALL, NEAR_BY_LATENCY, N_NEAR_WAYS };

struct near_pin {
	const struct prefix *clients;
	size_t n_clients;
	const uint8_t *regions; /* in the order in which they are tried */
	size_t n_regions;
};

struct near_leaf {
	uint32_t base;    /* the number of the leaf that would be here without measurements */
	uint16_t pin;     /* 1 + the index of the first that holds; 0: none does */
	uint8_t trial;    /* where its clients are sent for now, to learn; or NO_REGION */
	bool is_known;    /* the database locates it, or it is a measured private network */
	uint8_t orders[]; /* all regions, the best first, once for each enum near_way */
};

struct near_map;

/* `geo` may be NULL: the configured order for all. Nothing is kept of the arguments. Errors:
 * -ENOMEM. */
int near_map_new(const struct geo_ranking *geo, size_t n_regions, const struct near_pin *pins,
		 size_t n_pins, struct near_map **ret_map);
struct near_map *near_map_ref(struct near_map *map);
void near_map_unref(struct near_map *map); /* NULL is fine */

struct near_match {
	const struct near_leaf *leaf; /* borrowed from the map */
	uint8_t scope_bits; /* the shortest prefix around the address that is all this leaf */
};
/* Of an address of 4 or 16 bytes. No allocation, no lock. */
struct near_match near_map_match(const struct near_map *map, struct span ip);

/* The next map, while it is made. Its error sticks, and near_draft_end() tells it. One thread. */
struct near_draft;

/* Errors: -ENOMEM. */
int near_draft_new(const struct near_map *before, struct near_draft **ret_draft);
/* As if nothing had been measured there. */
void near_draft_clear(struct near_draft *draft, const struct prefix *where);
void near_draft_paint(struct near_draft *draft, const struct prefix *where, const uint8_t *orders,
		      uint8_t trial);
/* Frees the draft. Errors: -ENOMEM, -ENOBUFS (the tree is too large). */
int near_draft_end(struct near_draft *draft, struct near_map **ret_map);
