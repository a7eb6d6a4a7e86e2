/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_routes: what a region's edges need to forward requests to other regions: their rows of a
 * GTM's record (rescue_record.h), minus targets that are down, and the edges to contact. A member
 * with a full view computes them; a local member gets them from a reporter. Pure; any thread.
 */
#pragma once

#include "cluster/records/rescue_record.h"
#include "core/base/cursor.h"

struct rescue_edge {
	struct member_id id;
	struct addr addr;
};
void rescue_edge_pack(const struct rescue_edge *edge, struct buf *out);
bool rescue_edge_unpack(struct cursor *c, struct rescue_edge *ret_edge); /* false: invalid */

struct rescue_routes {
	struct rescue_row *rows;
	size_t n_rows;
	struct rescue_region {
		const char *name;
		struct rescue_edge *edges;
		size_t n_edges;
	} * regions; /* includes the local region */
	size_t n_regions;
	struct span record; /* the packed rows */
};

/* Packs this member's routes into the empty `out`, which stays empty for a local member without a
 * reporter's record. `last_targets` caches the latest GTM record between calls, and applies while
 * no GTM is alive. The regions in `primaries`, a table of primary_record.h, are listed too. Both
 * buffers need GOSSIP_RECORD_MAX_BYTES. Errors: -ENOMEM, -EMSGSIZE. */
int rescue_routes_find(const struct view *view, struct span primaries, struct buf *last_targets,
		       struct buf *out);
/* The result is in `arena`; names point into `bytes`. False: invalid bytes, or a full arena. */
bool rescue_routes_unpack(struct span bytes, const char *region, struct arena *arena,
			  struct rescue_routes *ret_routes);
/* Keeps at most `max_edges`, chosen by rendezvous hashing: the subset depends on the seed, and
 * changes little when edges come and go. */
void rescue_region_subset(struct rescue_region *region, size_t max_edges, uint64_t seed);
