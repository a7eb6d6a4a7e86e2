/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic: how requests have fared in the last seconds, at one edge or at many. Counts, so that
 * they add up, which ratios and quantiles do not. Shown, and never steered by. Pure.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { TRAFFIC_WINDOW_S = 5, TRAFFIC_BUCKETS = 16 };
/* Upper bounds; the last bucket has none. They are part of the protocol. */
extern const uint64_t traffic_bounds_us[TRAFFIC_BUCKETS - 1];

/* Places in `counts`, and on the wire: what is new goes to the end. */
enum traffic_count {
	TRAFFIC_ERRORS, /* responses of 5xx */
	TRAFFIC_HITS,   /* whose body came from a cache */
	TRAFFIC_MISSES, /* a cache was asked, and an origin answered */
	TRAFFIC_TIMES,  /* buckets: from a request's head to the end of its response */
	TRAFFIC_RTTS = TRAFFIC_TIMES + TRAFFIC_BUCKETS, /* buckets: clients' round trips */
	N_TRAFFIC_COUNTS = TRAFFIC_RTTS + TRAFFIC_BUCKETS,
};
struct traffic {
	uint32_t counts[N_TRAFFIC_COUNTS];
};

/* What is more than can be said is the most that can. */
void traffic_add(struct traffic *sum, const struct traffic *more);
/* Of the buckets that begin at `first`: how many were counted, */
uint64_t traffic_n(const struct traffic *traffic, enum traffic_count first);
/* and under which time that share of them lies, as if spread evenly in a bucket. < 0: none were. */
int64_t traffic_quantile_us(const struct traffic *traffic, enum traffic_count first, unsigned pct);

/* Makes traffic of counters that only grow, and may wrap. Zeroed at first. */
struct traffic_window {
	struct traffic past[TRAFFIC_WINDOW_S];
	size_t next;
};
/* Once a second. */
struct traffic traffic_window_step(struct traffic_window *window, const struct traffic *counters);
