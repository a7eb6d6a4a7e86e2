/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_flood_limit: closes a connection that exceeds its rate of resets or control frames. The
 * buckets use the generic cell rate algorithm (GCRA), whose only state is a time.
 */
#include "edge/http2/h2_flood_limit.h"

#include "edge/http2/h2_session_priv.h"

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

static bool h2_spend_token(struct h2_session *session, struct h2_budget *budget,
			   const struct h2_budget_conf *conf)
{
	if (session->state == H2_SESSION_CLOSING)
		return false;
	if (h2_budget_spend(budget, conf, loop_now(session->shared->loop)))
		return true;
	h2_session_fail(session, H2_ENHANCE_YOUR_CALM, session->role->abuse);
	return false;
}

bool h2_session_spend(struct h2_session *session)
{
	return h2_spend_token(session, &session->controls, &session->shared->limits.controls);
}

bool h2_session_spend_reset(struct h2_session *session)
{
	return h2_spend_token(session, &session->resets, &session->shared->limits.resets);
}
