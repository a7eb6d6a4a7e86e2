/* SPDX-License-Identifier: Apache-2.0
 *
 * rrl: response rate limiting of similar UDP responses per client network, against reflection
 * attacks. Responses over the limit are dropped, except that one in `slip` is sent empty and
 * truncated, so that a real client retries over TCP. Shared by all workers; any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/clock.h"

struct response_limit_conf {
	bool set;
	double rate_per_s;
	uint32_t slip; /* 0: all are dropped */
	uint32_t max_networks;
	struct prefix *exempt;
	size_t n_exempt;
};

struct response_limit;

/* Errors: -ENOMEM. */
int response_limit_new(const struct response_limit_conf *conf, struct response_limit **ret_limit);
void response_limit_free(struct response_limit *limit); /* NULL is fine */

enum response_fate { RESPONSE_LEAVES, RESPONSE_IS_CUT, RESPONSE_IS_DROPPED };

/* Responses with equal `similar` bytes share a counter. It holds at most an rcode and a name. */
enum response_fate response_limit_ask(struct response_limit *limit, const struct addr *to,
				      struct span alike, mono_t now);
