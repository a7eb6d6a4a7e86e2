/* SPDX-License-Identifier: Apache-2.0
 *
 * name_neighbours: predecessors and successors of a name in canonical order (RFC 4034 6.1, 4471),
 * for minimally covering NSEC records. Names are lower-case labels relative to the apex. Each
 * function returns the length of its result.
 */
#pragma once

#include "gtm/zone/zone.h"

/* The immediate successor. After the last possible name, it is the apex (0). */
size_t neighbour_next(struct span labels, size_t apex_len, uint8_t next[ZONE_MAX_NAME]);
/* The first successor that is not below the name. */
size_t neighbour_after(struct span labels, size_t apex_len, uint8_t after[ZONE_MAX_NAME]);
/* A close predecessor. Little lies between the two except the stem: the name without the trailing
 * zero bytes of its first label. Returns 0 if that label is all zeros. */
size_t neighbour_before(struct span labels, size_t apex_len, uint8_t before[ZONE_MAX_NAME]);
/* A predecessor near the end of the stem's subtree. 0: the name is its own stem, or is too long. */
size_t neighbour_below_stem(struct span labels, size_t apex_len, uint8_t below[ZONE_MAX_NAME]);
