/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_conf: the gossip timers and limits, with presets for a regional (LAN) group and the WAN
 * group. swim_conf.def describes each. They were tuned in the simulator (docs/internals/gossip.md).
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct swim_conf {
#define DURATION                 uint32_t
#define COUNT                    uint32_t
#define SIZE                     uint64_t
#define X(kind, key, field, ...) kind field;
#include "cluster/swim/swim_conf.def"
#undef X
#undef DURATION
#undef COUNT
#undef SIZE
};

extern const struct swim_conf swim_conf_lan;
extern const struct swim_conf swim_conf_wan;

/* Returns the key of the first invalid setting, or NULL. */
const char *swim_conf_invalid_key(const struct swim_conf *conf);

/* The next three are in suspicion.c and anti_entropy.c, with the rest of their algorithms. */

/* Scales with the member's RTT and with the share of unanswered pings (0 to 1). */
uint32_t swim_suspicion_min_ms(const struct swim_conf *conf, uint32_t srtt_us, double loss_ratio);
/* Returns Lifeguard's suspicion timeout. It is `max_ms` for a single accuser, which may itself be
 * unhealthy, and falls to `min_ms` at `n_needed` confirmations. `n_needed` is 0 if none can
 * confirm. */
uint32_t swim_suspicion_ms(uint32_t min_ms, uint32_t max_ms, size_t n_confirmed, size_t n_needed);
/* `n` is the number of live members, including this one. */
uint32_t swim_sync_period_ms(const struct swim_conf *conf, size_t n);
uint32_t swim_retransmit_limit(const struct swim_conf *conf, size_t n);
