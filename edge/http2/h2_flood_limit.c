/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_flood_limit: the generic cell rate algorithm (GCRA), whose only state is a time.
 */
#include "edge/http2/h2_flood_limit.h"

static int64_t token_interval_ns(const struct h2_budget_conf *conf)
{
	return MS_PER_S * NS_PER_MS / conf->per_s;
}

bool h2_budget_spend(struct h2_budget *budget, const struct h2_budget_conf *conf, mono_t now)
{
	int64_t interval = token_interval_ns(conf);

	if (budget->full_at_ns < now.ns)
		budget->full_at_ns = now.ns;
	budget->full_at_ns += interval;
	return budget->full_at_ns - now.ns <= interval * conf->burst;
}

void h2_budget_earn(struct h2_budget *budget, const struct h2_budget_conf *conf, unsigned n)
{
	budget->full_at_ns -= token_interval_ns(conf) * n;
}
