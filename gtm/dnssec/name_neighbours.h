/* SPDX-License-Identifier: Apache-2.0
 *
 * name_neighbours: names that are next to a name in canonical order (RFC 4034 6.1, 4471), for
 * denials that say no more than they have to. Names are labels in front of a zone's name, in lower
 * case; results are their lengths.
 */
#pragma once

#include "gtm/zone/zone.h"

/* The very next name that can be: nothing fits between both. 0: the zone's own, behind the last. */
size_t near_next(struct span labels, size_t apex_len, uint8_t next[ZONE_MAX_NAME]);
/* The next one that is not below it. */
size_t near_behind(struct span labels, size_t apex_len, uint8_t behind[ZONE_MAX_NAME]);
/* One before it, with hardly anything between both but its stem: the name without the zeros that
 * its first label ends in. 0: that label is all zeros. */
size_t near_before(struct span labels, size_t apex_len, uint8_t before[ZONE_MAX_NAME]);
/* One before it that is below its stem, behind nearly all there. 0: it has no other stem, or
 * nothing fits below. */
size_t near_below_stem(struct span labels, size_t apex_len, uint8_t below[ZONE_MAX_NAME]);
