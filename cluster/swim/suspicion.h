/* SPDX-License-Identifier: Apache-2.0
 *
 * suspicion: how long a member is suspected before it is dead: long while one member alone accuses
 * it, who may be the sick one, and shorter with each who confirms (Lifeguard). Pure.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Returns Lifeguard's suspicion timeout. It is `max_ms` for a single accuser, which may itself be
 * unhealthy, and falls to `min_ms` at `n_needed` confirmations. `n_needed` is 0 if none can
 * confirm. */
uint32_t suspicion_ms(uint32_t least_ms, uint32_t most_ms, size_t n_confirmed, size_t n_needed);
