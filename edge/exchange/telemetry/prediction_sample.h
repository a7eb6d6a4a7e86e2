/* SPDX-License-Identifier: Apache-2.0
 *
 * prediction_sample: offers each request to the worker's sampler when its response begins. The
 * status is known then, and a WebSocket or a long download need not end first.
 */
#pragma once

#include "core/base/hash.h"
#include "edge/exchange/state_machine/api.h"

void prediction_sample_add(const struct exchange *x, const struct http_head *head, uint32_t key);

/* A hash of the route, listener, method and host. Clients choose the hosts under a wildcard, so
 * those share a few keys. */
static inline uint32_t prediction_sample_key(const struct exchange *x)
{
	enum { KEYS_PER_HOST = 64 };
	const uint64_t mix = UINT64_C(0x9e3779b97f4a7c15);
	struct span host = x->request->host;
	uint64_t hash = 0, word = 0;

	for (size_t at = 0; at + sizeof(word) < host.len; at += sizeof(word)) {
		memcpy(&word, host.at + at, sizeof(word));
		hash = (hash + word) * mix;
	}
	if (host.len >= sizeof(word))
		memcpy(&word, host.at + host.len - sizeof(word), sizeof(word));
	else
		word = hash_fixed(host, 0);
	uint64_t of_host = ((hash + word) * mix >> 32) * KEYS_PER_HOST * x->service->conf->n_hosts;
	uint64_t of_route = (uintptr_t)x->route + (uintptr_t)x->listener.at + x->request->method;
	return (uint32_t)((of_route * mix + of_host) >> 32);
}

/* The first head hook of output_filters.c, so that it sees the headers that the cache sees. */
static inline int prediction_sample_on_head(const struct exchange *x, const struct http_head *head)
{
	if (!x->ctx->sampler.store)
		return 0;
	uint32_t key = head->status < 400 && x->service ? prediction_sample_key(x) : 0;

	if (sampler_wants(&x->ctx->sampler, key))
		prediction_sample_add(x, head, key);
	return 0;
}
