/* SPDX-License-Identifier: Apache-2.0
 *
 * timing: what an operator says of the numbers by which the group lives: a preset, and single ones
 * that differ from it. The keys are those of cluster/swim/swim_conf.def.
 */
#pragma once

#include <stdint.h>

enum timing_preset { TIMING_WAN, TIMING_LAN };

/* 0: as the preset has it. */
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
/* NULL, or the key of a number that does not fit the others. */
const char *timing_resolve(const struct cluster_timing *timing, struct swim_conf *ret_conf);
/* Of a region's own group: the preset `lan`, with what is set in a `timing` that resolves. */
struct swim_conf timing_in_region(const struct cluster_timing *timing);
