/* SPDX-License-Identifier: Apache-2.0
 *
 * request_rate: measures the requests per second of each service. Up to 64 workers count on
 * separate cache lines, and the control thread turns the counts into rates.
 */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct request_rate;

/* Errors: -ENOMEM. */
int request_rate_new(size_t n_services, struct request_rate **ret_rate);
void request_rate_free(struct request_rate *rate); /* accepts NULL */

/* Returns borrowed counters for a new worker, one for each service. Any thread. */
_Atomic uint32_t *request_rate_counters(struct request_rate *rate);
/* `counters` is NULL if rates are not needed. */
static inline void request_rate_count(_Atomic uint32_t *counters, size_t service)
{
	if (counters)
		atomic_fetch_add_explicit(&counters[service], 1, memory_order_relaxed);
}

/* Returns the smoothed requests per second. Control thread, once a second for each service. */
uint32_t request_rate_sample(struct request_rate *rate, size_t service);
/* The last result of that function. Any thread. */
uint32_t request_rate_of(const struct request_rate *rate, size_t service);
/* A moving average with a half-life of 2 s. */
static inline double request_rate_smooth(double past_per_s, double now_per_s)
{
	return 0.7 * past_per_s + 0.3 * now_per_s;
}
