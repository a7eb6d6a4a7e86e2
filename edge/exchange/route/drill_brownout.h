/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_brownout: injects latency and errors into a service's requests during a drill.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Per service. The control thread writes and workers read, with relaxed ordering. */
struct brownout {
	_Atomic uint32_t latency_ms, error_pct;
	_Atomic bool has_origin_fault; /* one that health checks do not see */
};

/* All faults are off. The caller frees the array with free(). Errors: -ENOMEM. */
int brownouts_new(size_t n_services, struct brownout **ret_brownouts);

static inline bool brownout_is_on(const struct exchange *x)
{
	if (!x->config->brownouts)
		return false;
	const struct brownout *brownout = &x->config->brownouts[exchange_service_at(x)];
	return atomic_load_explicit(&brownout->latency_ms, memory_order_relaxed) |
	       atomic_load_explicit(&brownout->error_pct, memory_order_relaxed);
}

/* A drill's synthetic clients share one source address, but stand for clients in many networks.
 * Returns a number that tells them apart. It is 0 unless the service has an origin fault, so a
 * client cannot claim another network at any other time. */
uint64_t brownout_drill_client(const struct exchange *x);

enum exchange_step step_stall(struct exchange *x);
