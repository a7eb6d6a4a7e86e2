/* SPDX-License-Identifier: Apache-2.0
 *
 * canonical: records as signatures see them (RFC 4034 6.2 and 6.3, with RFC 6840 5.1). Any thread.
 */
#pragma once

#include "core/base/arena.h"

/* The data with the names in it in lower case, where the type has such names: a copy in `arena`,
 * else `rdata` itself. .at is NULL without memory. */
struct span canon_rdata(uint16_t type, struct span rdata, struct arena *arena);
/* In their order, each once; how many are left. */
size_t canon_sort(struct span *rdata, size_t n);

enum { CANON_MAX_TYPES = 512 };
/* The type bit maps of an NSEC or NSEC3 (RFC 4034 4.1.2) into `to`, which has room for 34 bytes a
 * type; the length. `types` are put in order and may be there twice. */
size_t canon_type_maps(uint16_t *types, size_t n, uint8_t *to);
