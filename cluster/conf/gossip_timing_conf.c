/* SPDX-License-Identifier: Apache-2.0
 *
 * gossip_timing_conf: the keys are generated from the same table as struct swim_conf.
 */
#include "cluster/conf/gossip_timing_conf.h"

#include "cluster/swim/swim_conf.h"
#include "core/conf/conf.h"

/* clang-format off */
static const struct conf_choice presets[] = {
	{ "wan", TIMING_WAN }, { "lan", TIMING_LAN }, { NULL, 0 },
};

#define X(kind, key_, field, least, most, lan, wan, help_) \
	{ .name = #key_, .type = CONF_TYPE_##kind, CONF_AT(struct cluster_timing, field), \
	  .has_range = true, .min = (least), .max = (most), \
	  .presets = (const struct conf_preset[]){ { "wan", (wan) }, { "lan", (lan) }, { NULL, 0 } }, \
	  .help = (help_) },
static const struct conf_key timing_keys[] = {
	CONF_CHOICE(struct cluster_timing, preset, presets, "wan",
		    "Selects the defaults of the other keys. `wan` suits members anywhere in the world. `lan` detects failures sooner, and suits a cluster within one region."),
#include "cluster/swim/swim_conf.def"
	CONF_END
};
#undef X
const struct conf_section timing_section = {
	.name = "cluster.timing", .struct_size = sizeof(struct cluster_timing), .keys = timing_keys,
	.help = "The timers and limits of the gossip protocol (SWIM). Use the same values on all members. `preset` selects a set of defaults, and each other key overrides one of them. See docs/internals/gossip.md.",
};

const char *timing_resolve(const struct cluster_timing *timing, struct swim_conf *ret_conf)
{
	*ret_conf = timing->preset == TIMING_LAN ? swim_conf_lan : swim_conf_wan;
#define DURATION uint32_t
#define COUNT uint32_t
#define SIZE uint64_t
#define X(kind, key, field, ...) \
	if (timing->field != 0) \
		ret_conf->field = (kind)timing->field;
#include "cluster/swim/swim_conf.def"
#undef X
#undef DURATION
#undef COUNT
#undef SIZE
	return swim_conf_invalid_key(ret_conf);
}
/* clang-format on */

struct swim_conf timing_in_region(const struct cluster_timing *timing)
{
	struct cluster_timing regional = *timing;
	struct swim_conf conf;

	regional.preset = TIMING_LAN;
	if (timing_resolve(&regional,
			   &conf)) /* the overrides are valid only with the other preset */
		(void)timing_resolve(timing, &conf);
	return conf;
}

enum { SPREAD_ROUNDS = 10 };

struct gossip_times gossip_times_of(const struct cluster_timing *timing)
{
	struct swim_conf swim;

	(void)timing_resolve(timing, &swim);
	return (struct gossip_times){
		.spread_ms = (int64_t)SPREAD_ROUNDS * swim.gossip_period_ms,
		.failure_detection_ms = 2 * (swim.probe_period_ms + swim.probe_timeout_max_ms) +
					swim.suspicion_min_ms * swim.suspicion_max_factor,
		.rejoin_ms = 2 * (int64_t)swim.redial_ms,
	};
}
