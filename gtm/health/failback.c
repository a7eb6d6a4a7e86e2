/* SPDX-License-Identifier: Apache-2.0
 *
 * failback: callers differ only in their pace.
 */
#include "gtm/health/failback.h"

#include <math.h>

#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/must.h"

double failback_penalty(const struct failback *failback, int64_t half_life_ms, mono_t now)
{
	/* What has failed repeatedly waits longer before its clients return. */
	if (!RULE(flap_penalty))
		return 0;
	if (half_life_ms == 0 || failback->penalty <= 0)
		return 0;
	return failback->penalty *
	       exp2((double)mono_diff_ms(failback->failed_at, now) / (double)half_life_ms);
}

static void failback_enter(struct failback *failback, enum failback_state state, unsigned share,
			   mono_t now)
{
	MUST(share <= ALL_PERMILLE);
	failback->state = state;
	failback->shed_permille = (uint16_t)(ALL_PERMILLE - share);
	failback->since = now;
}

void failback_fail(struct failback *failback, unsigned share, int64_t half_life_ms, mono_t now)
{
	if (failback->state != FAILBACK_OUT) {
		failback->penalty =
			fmin(failback_penalty(failback, half_life_ms, now) + 1, MAX_FLAP_PENALTY);
		failback->failed_at = now;
	}
	if (failback->state != FAILBACK_OUT || share < failback_share(failback))
		failback_enter(failback, FAILBACK_OUT,
			       share < failback_share(failback) ? share : failback_share(failback),
			       now);
}

static int64_t failback_due_ms(const struct failback *failback, const struct failback_pace *pace,
			       mono_t now)
{
	return (failback->state == FAILBACK_WAITING ? pace->wait_ms : pace->step_ms) -
	       mono_diff_ms(now, failback->since);
}

void failback_pass(struct failback *failback, const struct failback_pace *pace, mono_t now)
{
	if (failback->state == FAILBACK_OUT)
		failback_enter(failback, FAILBACK_WAITING, failback_share(failback), now);
	while (failback->state != FAILBACK_IN && failback_due_ms(failback, pace, now) <= 0) {
		const uint16_t *step = pace->steps;

		while (step && *step < ALL_PERMILLE && *step <= failback_share(failback))
			step++;
		unsigned share = step ? *step : ALL_PERMILLE;
		failback_enter(failback, share < ALL_PERMILLE ? FAILBACK_RETURNING : FAILBACK_IN,
			       share, now);
	}
}

int64_t failback_left_ms(struct failback failback, const struct failback_pace *pace, mono_t now)
{
	mono_t at = now;

	for (failback_pass(&failback, pace, at); failback.state != FAILBACK_IN;
	     failback_pass(&failback, pace, at))
		at = mono_add_ms(at, failback_due_ms(&failback, pace, at));
	return mono_diff_ms(at, now);
}
