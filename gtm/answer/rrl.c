/* SPDX-License-Identifier: Apache-2.0
 *
 * rrl: a GCRA (core/base/gcra.h) with a burst of one second, in a core/base/rate_table.h.
 */
#include "gtm/answer/rrl.h"

#include <stdatomic.h>

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "core/base/rate_table.h"

enum {
	V4_BITS = 24, /* spoofing any address of a network floods all of it */
	V6_BITS = 56,
	MAX_ALIKE = 256,
};

struct response_limit {
	struct limit_rate rate;
	uint32_t slip;
	_Atomic uint32_t n_limited;
	struct limit_table *table;
	struct prefix_set *exempt;
};

int response_limit_new(const struct response_limit_conf *conf, struct response_limit **ret_limit)
{
	struct response_limit *limit = calloc(1, sizeof(*limit));

	if (!limit)
		return err_new(-ENOMEM);
	limit->rate.interval_ns = (int64_t)(1e9 / conf->rate_per_s);
	limit->rate.burst = (uint32_t)conf->rate_per_s;
	limit->slip = conf->slip;
	int r = limit_table_new(conf->max_networks, &limit->table);
	if (r == 0)
		r = prefix_set_new(conf->exempt, conf->n_exempt, &limit->exempt);
	if (r < 0) {
		response_limit_free(limit);
		return err_pass(r);
	}
	*ret_limit = limit;
	return 0;
}

void response_limit_free(struct response_limit *limit)
{
	if (!limit)
		return;
	limit_table_unref(limit->table);
	prefix_set_free(limit->exempt);
	free(limit);
}

enum response_fate response_limit_ask(struct response_limit *limit, const struct addr *to,
				      struct span alike, mono_t now)
{
	struct {
		struct prefix network;
		uint8_t alike[MAX_ALIKE];
	} key;
	struct limit_place place;

	MUST(alike.len <= MAX_ALIKE);
	key.network = prefix_of(to, addr_ip(to).len == 4 ? V4_BITS : V6_BITS);
	memcpy(key.alike, alike.at, alike.len);
	(void)limit_table_enter(limit->table, span_of(&key, sizeof(key.network) + alike.len),
				now.ns, true, &place);
	bool leaves = limit_rate_take(&limit->rate, now, place.number).passes;
	limit_table_leave(&place);
	if (leaves || prefix_set_has(limit->exempt, to))
		return RESPONSE_LEAVES;
	uint32_t n = atomic_fetch_add_explicit(&limit->n_limited, 1, memory_order_relaxed) + 1;
	return limit->slip && n % limit->slip == 0 ? RESPONSE_IS_CUT : RESPONSE_IS_DROPPED;
}
