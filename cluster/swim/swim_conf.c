/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_conf: the LAN and WAN presets, the valid ranges, and the retransmit limit.
 */
#include "cluster/swim/swim_conf.h"

#include <math.h>

#include "core/base/obj.h"

/* clang-format off */
const struct swim_conf swim_conf_lan = {
#define X(kind, key, field, least, most, lan, wan, help) .field = (lan),
#include "cluster/swim/swim_conf.def"
#undef X
};

const struct swim_conf swim_conf_wan = {
#define X(kind, key, field, least, most, lan, wan, help) .field = (wan),
#include "cluster/swim/swim_conf.def"
#undef X
};

const char *swim_conf_invalid_key(const struct swim_conf *conf)
{
#define X(kind, key, field, least, most, ...) \
	if (conf->field < (least) || conf->field > (most)) \
		return #key;
#include "cluster/swim/swim_conf.def"
#undef X
	return conf->probe_timeout_max_ms < conf->probe_timeout_min_ms ? "probe_timeout_max" : NULL;
}
/* clang-format on */

uint32_t swim_retransmit_limit(const struct swim_conf *conf, size_t n)
{
	return (uint32_t)ceil(conf->spread_factor * log10((double)n + 1));
}
