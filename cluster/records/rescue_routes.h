/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_routes: all that the edges of one region need to take a request elsewhere: their rows of a
 * GTM's note (rescue_targets.h), without the targets that are seen not to serve, and the edges to
 * turn to. Who sees the whole cluster finds them himself; a ward has them from a speaker
 * (NOTE_WAYS). Pure; any thread.
 */
#pragma once

#include "cluster/records/rescue_targets.h"

struct ways_edge {
	struct member_id id;
	struct addr addr;
};

struct ways {
	struct rescue_row *rows;
	size_t n_rows;
	struct ways_region {
		const char *name;
		struct ways_edge *edges;
		size_t n_edges;
	} * regions; /* our own is among them */
	size_t n_regions;
	struct span note; /* the rows, packed */
};

/* The ways of the view's own member, packed, into `out`, which is empty and stays so for a ward
 * whom nobody tells. `heard` is what a GTM has said last: the caller keeps it from call to call,
 * and it holds while none lives. Both take NOTE_MAX_BYTES. Errors: -ENOMEM, -EMSGSIZE. */
int ways_find(const struct view *view, struct buf *heard, struct buf *out);
/* In the arena; names are borrowed from the bytes. False: they are none, or the arena is full. */
bool ways_unpack(struct span bytes, const char *region, struct arena *arena, struct ways *ret_ways);
/* Keeps at most so many of its edges: others for another seed, and mostly the same ones when edges
 * come and go. */
void ways_narrow(struct ways_region *region, size_t max_edges, uint64_t seed);
