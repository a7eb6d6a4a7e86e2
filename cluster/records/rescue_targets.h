/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_targets: where a region takes the requests that it cannot serve, as GTMs tell the edges
 * (NOTE_RESCUE). They say it ahead of any need. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum { RESCUE_MAX_TARGETS = 3, RESCUE_FORWARD_ALL = 31 };
#define RESCUE_ANY_RPS UINT32_MAX

struct rescue_row {
	const char *service, *region;
	bool is_drained; /* an operator has taken the region out: it is to serve none itself */
	struct rescue_target {
		const char *region;
		uint32_t room_rps;     /* for all edges of the asking region together */
	} targets[RESCUE_MAX_TARGETS]; /* the best first */
	size_t n_targets;
	/* Its requests fail: forward this many of RESCUE_FORWARD_ALL without trying an origin. */
	uint8_t forward;
};

/* A GTM's note, behind what `out` holds: each name once, and 4 bytes a row and 3 a target. A room
 * above 4,095 is rounded down to 12 bits. Errors: -ENOMEM, -EMSGSIZE (more than NOTE_MAX_BYTES, or
 * than 255 regions). */
int rescue_pack(const struct rescue_row *rows, size_t n, struct buf *out);
/* The rows of one region, in the arena; their names are borrowed from the note. False: it is no
 * such note, or the arena is full. */
bool rescue_unpack(struct span note, const char *region, struct arena *arena,
		   struct rescue_row **ret_rows, size_t *ret_n);
