/* SPDX-License-Identifier: Apache-2.0
 *
 * slowdown: detects that a service's origins answer much later than they usually do. Each URL is
 * compared with its own past at this edge, so a region that has always been slow has no slowdown.
 * Pure; one thread at a time.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { SLOWDOWN_URLS = 256 };

struct slowdown_response {
	uint32_t pattern; /* as in struct error_sample */
	uint32_t took_ms;
	uint32_t min_slow_ms; /* a faster response is never slow */
};

/* One service. Starts zeroed. */
struct slowdown {
	struct usual_time {
		uint32_t pattern, n, second; /* of the last of the `n` responses in the mean */
		float mean_ms;
	} urls[SLOWDOWN_URLS], any_url;
	uint32_t first_second;
	uint32_t n_in_run, run_second; /* consecutive slow responses, and the time of the first */
	double slow_share;             /* of the latest responses */
	bool is_active;
};

/* Counts a successful response. Returns true if it is slow, and part of a slowdown. */
bool slowdown_add(struct slowdown *slowdown, struct slowdown_response response, uint32_t second);
/* True if that response was slow, even if too few others are for a slowdown. */
static inline bool slowdown_last_was_slow(const struct slowdown *slowdown)
{
	return slowdown->n_in_run > 0;
}
/* True if the URL has been answered successfully. */
bool slowdown_knows(const struct slowdown *slowdown, uint32_t pattern);
