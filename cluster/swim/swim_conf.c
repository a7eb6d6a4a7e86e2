/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_conf: the LAN and WAN presets, and the formulas for the suspicion timeout, the sync interval
 * and the retransmit limit.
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

uint32_t swim_suspicion_min_ms(const struct swim_conf *conf, uint32_t srtt_us, double loss_ratio)
{
	uint32_t min_ms = MAX(conf->suspicion_min_ms, srtt_us / 250); /* 4 RTTs, in ms */

	return (uint32_t)(min_ms * (1 + conf->suspicion_loss_factor * loss_ratio * loss_ratio));
}

uint32_t swim_sync_period_ms(const struct swim_conf *conf, size_t n)
{
	uint32_t doublings = 0;

	for (size_t at = 32; at < n; at *= 2)
		doublings++;
	return conf->sync_period_ms * (1 + doublings);
}

uint32_t swim_retransmit_limit(const struct swim_conf *conf, size_t n)
{
	return (uint32_t)ceil(conf->spread_factor * log10((double)n + 1));
}

/* The first confirmation shortens it most: a second observer is the strongest evidence. */
uint32_t swim_suspicion_ms(uint32_t min_ms, uint32_t max_ms, size_t n_confirmed, size_t n_needed)
{
	MUST(min_ms <= max_ms);
	if (n_confirmed >= n_needed)
		return min_ms;
	double share = log((double)n_confirmed + 1) / log((double)n_needed + 1);
	return max_ms - (uint32_t)((max_ms - min_ms) * share);
}
