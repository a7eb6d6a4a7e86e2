/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_history: the diffs that lead to a zone version, from which IXFR is served (RFC 1995).
 * Updates, reloads and re-signing extend it. It belongs to the version for secondaries
 * (zone_static()).
 */
#pragma once

#include "gtm/zone/ixfr_diff.h"

enum { ZONE_HISTORY_MIB = 16 }; /* is always kept; up to twice as much may be */

/* Replaces the history of `zone`, which is not published yet, with that of `before` and the diff
 * between the two. If that fails, the history is empty, and secondaries get full transfers. */
void zone_history_continue(struct zone *zone, const struct zone *before);
/* The same for zone i of a set that is not published yet. */
void zone_set_continue_history(const struct zone_set *set, size_t i, const struct zone *before);
/* The same without a scan, for a version that zone_overlay_begin() made from `before`. Pass the
 * versions for secondaries. */
void zone_history_continue_update(struct zone *zone, const struct zone *before);

/* Returns the diffs from `serial` to that of a zone_static(), oldest first, or NULL if the history
 * does not reach back or memory runs out. The caller frees the array; the diffs are valid as long
 * as `zone`. Any thread. */
struct zone_diff **zone_history_since(const struct zone *zone, uint32_t serial, size_t *ret_n);

/* Whether a secondary may have this version. Any thread. */
void zone_history_note_sent(const struct zone *zone);
bool zone_history_was_sent(const struct zone *zone);

struct zone_history;
void zone_history_unref(struct zone_history *history); /* accepts NULL */
