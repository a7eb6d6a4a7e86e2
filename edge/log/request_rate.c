/* SPDX-License-Identifier: Apache-2.0
 *
 * request_rate: striped counters, which the control thread reads and resets.
 */
#include "edge/log/request_rate.h"

#include <math.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { N_STRIPES = 64, GAP = 64 / sizeof(uint32_t) /* a cache line between stripes */ };

struct request_rate {
	size_t stride;
	_Atomic size_t n_workers;
	_Atomic uint32_t *counters; /* owned */
	_Atomic double per_s[];     /* negative: no sample yet */
};

int request_rate_new(size_t n_services, struct request_rate **ret_rate)
{
	struct request_rate *rate = calloc(1, sizeof(*rate) + n_services * sizeof(double));

	if (!rate)
		return err_new(-ENOMEM);
	rate->stride = n_services + GAP;
	rate->counters = calloc(N_STRIPES * rate->stride, sizeof(*rate->counters));
	if (!rate->counters) {
		free(rate);
		return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < n_services; i++)
		rate->per_s[i] = -1;
	*ret_rate = rate;
	return 0;
}

void request_rate_free(struct request_rate *rate)
{
	if (rate)
		free(rate->counters);
	free(rate);
}

_Atomic uint32_t *request_rate_counters(struct request_rate *rate)
{
	return rate->counters + atomic_fetch_add(&rate->n_workers, 1) % N_STRIPES * rate->stride;
}

/* After a reload the average starts at the first sample, not at 0. */
uint32_t request_rate_sample(struct request_rate *rate, size_t service)
{
	size_t n_workers = atomic_load(&rate->n_workers);
	double past_per_s = rate->per_s[service], n = 0;

	MUST(service + GAP < rate->stride);
	for (size_t i = 0; i < MIN(n_workers, (size_t)N_STRIPES); i++)
		n += atomic_exchange_explicit(&rate->counters[i * rate->stride + service], 0,
					      memory_order_relaxed);
	rate->per_s[service] = past_per_s < 0 ? n : request_rate_smooth(past_per_s, n);
	return request_rate_of(rate, service);
}

uint32_t request_rate_of(const struct request_rate *rate, size_t service)
{
	return (uint32_t)lround(fmax(rate->per_s[service], 0));
}
