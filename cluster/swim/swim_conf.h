/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_conf: every number by which a group lives, with the values for a group within a region and
 * for one over the world. swim_conf.def has them all, and says what each does; the simulator chose
 * them: docs/internals/gossip.md.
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

/* NULL, or the key of the first number that cannot be lived by. */
const char *swim_conf_wrong(const struct swim_conf *conf);

/* For a member so far away, when that share of pings (0 to 1) is not answered. */
uint32_t swim_suspicion_min_ms(const struct swim_conf *conf, uint32_t srtt_us, double missed);
/* With n members, ourselves among them. */
uint32_t swim_sync_period_ms(const struct swim_conf *conf, size_t n);
uint32_t swim_spread_times(const struct swim_conf *conf, size_t n);
