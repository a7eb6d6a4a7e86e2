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

const char *swim_conf_wrong(const struct swim_conf *conf)
{
#define X(kind, key, field, least, most, ...) \
	if (conf->field < (least) || conf->field > (most)) \
		return #key;
#include "cluster/swim/swim_conf.def"
#undef X
	return conf->probe_timeout_max_ms < conf->probe_timeout_min_ms ? "probe_timeout_max" : NULL;
}
/* clang-format on */

uint32_t swim_suspicion_min_ms(const struct swim_conf *conf, uint32_t srtt_us, double missed)
{
	uint32_t least_ms = MAX(conf->suspicion_min_ms, srtt_us / 250); /* 4 RTTs, in ms */

	return (uint32_t)(least_ms * (1 + conf->suspicion_loss_factor * missed * missed));
}

uint32_t swim_sync_period_ms(const struct swim_conf *conf, size_t n)
{
	uint32_t doublings = 0;

	for (size_t at = 32; at < n; at *= 2)
		doublings++;
	return conf->sync_period_ms * (1 + doublings);
}

uint32_t swim_spread_times(const struct swim_conf *conf, size_t n)
{
	return (uint32_t)ceil(conf->spread_factor * log10((double)n + 1));
}

/* The first confirmation shortens it most: a second observer is the strongest evidence. */
uint32_t suspicion_ms(uint32_t least_ms, uint32_t most_ms, size_t n_confirmed, size_t n_needed)
{
	MUST(least_ms <= most_ms);
	if (n_confirmed >= n_needed)
		return least_ms;
	double share = log((double)n_confirmed + 1) / log((double)n_needed + 1);
	return most_ms - (uint32_t)((most_ms - least_ms) * share);
}
