/* SPDX-License-Identifier: Apache-2.0
 *
 * rrl: response rate limiting of similar UDP responses per client network, against reflection
 * attacks. Responses over the limit are dropped, except that one in `slip` is sent empty and
 * truncated, so that a real client retries over TCP. Shared by all workers; any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/clock.h"

struct rrl_conf {
	bool set;
	double rate_per_s;
	uint32_t slip; /* 0: all are dropped */
	uint32_t max_networks;
	struct prefix *exempt;
	size_t n_exempt;
};

struct rrl;

/* Errors: -ENOMEM. */
int rrl_new(const struct rrl_conf *conf, struct rrl **ret_limit);
void rrl_free(struct rrl *limit); /* NULL is fine */

enum rrl_action { RRL_SEND, RRL_SLIP, RRL_DROP };

/* Responses with equal `similar` bytes share a counter. It holds at most an rcode and a name. */
enum rrl_action rrl_check(struct rrl *limit, const struct addr *to, struct span similar,
			  mono_t now);
