/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic_histogram: sums, quantiles and the sliding window of request statistics.
 */
#include "cluster/model/traffic_histogram.h"

#include "core/base/json.h"

const uint64_t traffic_bounds_us[] = { 200,    500,     1000,    2000,    5000,
				       10000,  20000,   50000,   100000,  200000,
				       500000, 1000000, 2000000, 5000000, 10000000 };

void traffic_add(struct traffic *sum, const struct traffic *more)
{
	for (size_t i = 0; i < N_TRAFFIC_COUNTS; i++)
		sum->counts[i] += MIN(more->counts[i], UINT32_MAX - sum->counts[i]);
}

uint64_t traffic_n(const struct traffic *traffic, enum traffic_count first)
{
	uint64_t n = 0;

	MUST(first == TRAFFIC_TIMES || first == TRAFFIC_RTTS);
	for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
		n += traffic->counts[first + i];
	return n;
}

int64_t traffic_quantile_us(const struct traffic *traffic, enum traffic_count first, unsigned pct)
{
	double n_left = (double)(traffic_n(traffic, first) * pct) / 100, from_us = 0;

	if (n_left <= 0)
		return -1;
	for (size_t i = 0; i < ARRAY_LEN(traffic_bounds_us); i++) {
		double n = traffic->counts[first + i], to_us = (double)traffic_bounds_us[i];

		if (n >= n_left)
			return (int64_t)(from_us + (to_us - from_us) * n_left / n);
		n_left -= n;
		from_us = to_us;
	}
	return (int64_t)from_us;
}

struct traffic traffic_window_step(struct traffic_window *window, const struct traffic *counters)
{
	struct traffic *oldest = &window->past[window->next++ % TRAFFIC_WINDOW_S], since;

	for (size_t i = 0; i < N_TRAFFIC_COUNTS; i++)
		since.counts[i] = counters->counts[i] - oldest->counts[i];
	*oldest = *counters;
	return since;
}

json_t *traffic_quantiles_json(const struct traffic *traffic, enum traffic_count first)
{
	if (traffic_n(traffic, first) == 0)
		return json_null();
	return json_pack("{s:I, s:I, s:I}", "p50",
			 (json_int_t)traffic_quantile_us(traffic, first, 50), "p90",
			 (json_int_t)traffic_quantile_us(traffic, first, 90), "p99",
			 (json_int_t)traffic_quantile_us(traffic, first, 99));
}
