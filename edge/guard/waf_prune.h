/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_prune: each CRS file has a *gate* for each paranoia level and phase, a rule that skips to the
 * end of the file if the request's level is lower. A gate with no later rule in its phase skips
 * nothing at any level, but costs as much as a real rule. Pure.
 */
#pragma once

#include "core/base/span.h"

/* Turns such gates above level 1 in `text` into comments. `next` is the file that is loaded after
 * it. */
void waf_prune_gates(uint8_t *text, size_t len, struct span next);
