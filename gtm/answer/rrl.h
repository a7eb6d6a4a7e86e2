/* SPDX-License-Identifier: Apache-2.0
 *
 * rrl: how many answers alike go to one network over UDP in a second. Whoever sends
 * queries with another's address has the answers sent there: past the limit they are dropped, and
 * every so many-th is cut to nothing instead, so that who does ask comes again over TCP. Shared by
 * all workers; any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/clock.h"

struct response_limit_conf {
	bool set;
	double rate_per_s;
	uint32_t slip; /* one in so many is cut, not dropped; 0: none */
	uint32_t max_networks;
	struct prefix *exempt;
	size_t n_exempt;
};

struct response_limit;

/* Errors: -ENOMEM. */
int response_limit_new(const struct response_limit_conf *conf, struct response_limit **ret_limit);
void response_limit_free(struct response_limit *limit); /* NULL is fine */

enum response_fate { RESPONSE_LEAVES, RESPONSE_IS_CUT, RESPONSE_IS_DROPPED };

/* `alike`: answers with the same bytes here count together: at most a kind and a name. */
enum response_fate response_limit_ask(struct response_limit *limit, const struct addr *to,
				      struct span alike, mono_t now);
