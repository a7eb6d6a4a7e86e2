/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_result: how regions look from outside. GTMs ask (NOTE_ASKS), a few members of other regions
 * look and say what they have seen (NOTE_SIGHTS), and GTMs count. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/buf.h"

enum { SIGHT_MOST_FAILED = 3 };

struct sight {
	const char *service, *region;
	uint32_t n_failed; /* of the last looks in a row, at most SIGHT_MOST_FAILED; 0: it works */
};

/* A member's note, behind what `out` holds. Errors: -ENOMEM, -EMSGSIZE. */
int sights_pack(const struct sight *sights, size_t n, struct buf *out);

/* Calls fn with each sight of a note; what is not such a note has none. No service and region
 * come twice, whatever the note says: a member has one voice. Strings live during the call. */
typedef void (*sight_fn)(const struct sight *sight, void *arg);
void sights_read(struct span note, sight_fn fn, void *arg);
