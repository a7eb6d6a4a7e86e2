/* SPDX-License-Identifier: Apache-2.0
 *
 * owner_record: the edges that own cache keys, by region and service. A member computes it from its
 * view; a local member gets other regions from a reporter (RECORD_SHIELDS). Pure; any thread.
 */
#pragma once

#include "cluster/records/rescue_routes.h"

enum { OWNER_MAX_EDGES = 64 };            /* per region; those with the lowest IDs */
enum { OWNER_REGION_BYTES = 192 * 1024 }; /* enough for all services of an edge */

struct owner_row {
	const char *region, *service;
	uint64_t edges; /* bit i: the region's i-th edge owns keys of the service */
};

struct owner_region {
	const char *name;
	size_t n_edges;
	struct rescue_edge edges[OWNER_MAX_EDGES];
	const char *edge_names[OWNER_MAX_EDGES];
	struct span rows; /* packed */
};

/* Sets `edges` in the rows, which are of one region and sorted by service. Appends that region to
 * `record`, unless it has no owner or does not fit. `targets` is a GTM's RECORD_RESCUE_TARGETS, or
 * empty. */
void owner_record_add(struct buf *record, const struct view *view, struct span targets,
		      struct owner_row *rows, size_t n);
/* Takes the first region off `record`; the result points into it. False: the end, or invalid. */
bool owner_record_next(struct span *record, struct owner_region *ret_region);
uint64_t owner_region_edges(const struct owner_region *region,
			    const char *service); /* as a row's */

/* Rendezvous hashing: the edge with the highest rank owns the key. All releases must agree on it.
 */
static inline uint64_t owner_rank(uint64_t id_number, uint64_t key_hash)
{
	uint64_t x =
		id_number ^ key_hash; /* SplitMix64's finalizer, a bijection: ranks never tie */

	x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
	x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
	return x ^ x >> 31;
}
