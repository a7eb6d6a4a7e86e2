/* SPDX-License-Identifier: Apache-2.0
 *
 * gossip_timing_conf: the `cluster.timing` section: a preset of gossip timers and limits, and
 * overrides of single values. cluster/swim/swim_conf.def lists the keys.
 */
#pragma once

#include <stdint.h>

enum timing_preset { TIMING_WAN, TIMING_LAN };

/* A field that is 0 takes the preset's value. */
struct cluster_timing {
	int preset;
#define DURATION                 int64_t
#define COUNT                    uint32_t
#define SIZE                     uint64_t
#define X(kind, key, field, ...) kind field;
#include "cluster/swim/swim_conf.def"
#undef X
#undef DURATION
#undef COUNT
#undef SIZE
};

struct conf_section;
extern const struct conf_section timing_section; /* struct cluster_timing */

struct swim_conf;
/* Returns NULL, or the key of a value that conflicts with the others. */
const char *timing_resolve(const struct cluster_timing *timing, struct swim_conf *ret_conf);
/* For a region's own group: the `lan` preset with the overrides of `timing`, which must resolve. */
struct swim_conf timing_in_region(const struct cluster_timing *timing);

/* Upper bounds without packet loss, for a drill's objectives. docs/internals/drills.md states the
 * formulas. */
struct gossip_times {
	int64_t spread_ms;            /* until every member has a change */
	int64_t failure_detection_ms; /* until a silent member is declared dead */
	int64_t rejoin_ms;            /* until a member that was declared dead is contacted again */
};

/* `timing` has been checked with the configuration. */
struct gossip_times gossip_times_of(const struct cluster_timing *timing);
