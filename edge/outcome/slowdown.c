/* SPDX-License-Identifier: Apache-2.0
 *
 * slowdown: whatever the distribution of response times, at most a quarter of them exceed four
 * times their mean (Markov's inequality). If half do, the distribution has changed. Long polls and
 * slow outliers therefore need no special case.
 */
#include "edge/outcome/slowdown.h"

#include "core/base/clock.h"
#include "core/base/obj.h"

enum {
	SLOW_FACTOR = 4,
	FIRST_S = 3, /* the requests that begin in a service's first seconds are all usual */
	/* A mean takes one response a second, so these are seconds with traffic. */
	MIN_MEMORY = 128,
	MAX_MEMORY = 3600,
	SLOW_MEMORY = 4 * 24 * 3600, /* a slowdown that lasts becomes usual after about a day */
	SHARE_MEMORY = 16,           /* in responses */
	MIN_RUN = 3, /* slow responses in a row, which show a slowdown sooner under light traffic */
	MIN_RUN_S = 2,
};
#define ACTIVE_FROM  0.5
#define ACTIVE_UNTIL 0.3

/* The response weighs at most 1 / `memory`. With `memory` 0, it is usual however slow. */
static void learn_usual_time(struct usual_time *usual, uint32_t took_ms, uint32_t second,
			     uint32_t memory)
{
	if (memory && usual->second == second)
		return;
	usual->second = second;
	usual->n = MIN(usual->n + 1, (uint32_t)MAX_MEMORY);
	usual->mean_ms += ((float)took_ms - usual->mean_ms) / (float)MAX(usual->n, memory);
	if (!memory)
		usual->mean_ms = MAX(usual->mean_ms, (float)took_ms / 2);
}

bool slowdown_knows(const struct slowdown *slowdown, uint32_t pattern)
{
	const struct usual_time *url = &slowdown->urls[pattern % SLOWDOWN_URLS];

	return url->n && url->pattern == pattern;
}

/* Returns true if the response is part of a slowdown. */
static bool track_slow_share(struct slowdown *slowdown, bool is_slow, uint32_t second)
{
	slowdown->slow_share += (is_slow - slowdown->slow_share) / SHARE_MEMORY;
	slowdown->is_active =
		slowdown->slow_share > (slowdown->is_active ? ACTIVE_UNTIL : ACTIVE_FROM);
	slowdown->run_second = slowdown->n_in_run ? slowdown->run_second : second;
	slowdown->n_in_run = is_slow ? MIN(slowdown->n_in_run + 1, (uint32_t)MIN_RUN) : 0;
	return (is_slow && slowdown->is_active) ||
	       (slowdown->n_in_run == MIN_RUN && second - slowdown->run_second >= MIN_RUN_S);
}

bool slowdown_add(struct slowdown *slowdown, struct slowdown_response response, uint32_t second)
{
	struct usual_time *url = &slowdown->urls[response.pattern % SLOWDOWN_URLS];
	bool is_known = slowdown_knows(slowdown, response.pattern);
	/* The first responses of a URL may all be fast by chance. */
	float usual_ms = MAX(is_known ? url->mean_ms : 0,
			     is_known && url->n >= MIN_MEMORY ? 0 : slowdown->any_url.mean_ms);

	if (!slowdown->any_url.n)
		slowdown->first_second = second;
	bool is_first = second - slowdown->first_second < FIRST_S + response.took_ms / MS_PER_S;
	bool is_slow = !is_first && response.min_slow_ms &&
		       response.took_ms >= response.min_slow_ms &&
		       (float)response.took_ms > SLOW_FACTOR * usual_ms;
	bool counts = track_slow_share(slowdown, is_slow, second);
	bool is_unusual = is_slow && slowdown->slow_share > ACTIVE_UNTIL;
	uint32_t memory = is_unusual ? SLOW_MEMORY : is_first ? 0 : MIN_MEMORY;

	learn_usual_time(&slowdown->any_url, response.took_ms, second, memory);
	if (is_known)
		learn_usual_time(url, response.took_ms, second, memory);
	else if (!is_unusual && slowdown->n_in_run <= 1)
		*url = (struct usual_time){ response.pattern, 1, second, (float)response.took_ms };
	return counts;
}
