/* SPDX-License-Identifier: Apache-2.0
 *
 * canonical: canonical RDATA form and order (RFC 4034 6.2, 6.3; RFC 6840 5.1). Any thread.
 */
#pragma once

#include "core/base/arena.h"

/* Returns `rdata` itself, or a copy in `arena` with its names in lower case if the type requires
 * that. .at is NULL if memory runs out. */
struct span canon_rdata(uint16_t type, struct span rdata, struct arena *arena);
/* Sorts, removes duplicates, and returns the remaining count. */
size_t canon_sort(struct span *rdata, size_t n);

enum { CANON_MAX_TYPES = 512 };
/* Writes NSEC or NSEC3 type bitmaps (RFC 4034 4.1.2) and returns their length. `to` needs 34 bytes
 * per type. `types` may contain duplicates, and is sorted in place. */
size_t canon_type_maps(uint16_t *types, size_t n, uint8_t *to);
