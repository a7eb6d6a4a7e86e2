/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_conf: a pool's validated outlier detection settings, borrowed from the configuration.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* An outlier is above the floor, and `factor` times above the pool's median. */
struct outlier_rate_conf {
	bool set;
	uint32_t factor, above_pct;
	uint32_t min_requests; /* per origin and window; with fewer it is not compared */
};
struct outlier_latency_conf {
	bool set;
	uint32_t factor;
	int64_t above_ms;
	uint32_t min_requests; /* as in struct outlier_rate_conf */
};

struct outliers_conf {
	bool set;
	/* 0: no limit. */
	uint32_t consecutive_5xx, consecutive_gateway_errors, consecutive_unanswered;
	struct outlier_rate_conf failure_rate;
	struct outlier_latency_conf latency;
	int64_t window_ms;
	int64_t ejection_time_ms, max_ejection_time_ms;
	uint32_t max_ejected_pct; /* of a pool's origins; one may always be ejected */
	bool return_on_check;
};
