/* SPDX-License-Identifier: Apache-2.0
 *
 * rrl: decides which responses share a counter, and drops or truncates those over the limit. A
 * counter is a GCRA (core/base/gcra.h) with a burst of one second, in a core/base/rate_table.h.
 */
#include "gtm/answer/rrl.h"

#include <stdatomic.h>

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/obj.h"
#include "core/base/prefix_set.h"
#include "core/base/rate_table.h"
#include "gtm/answer/answer_priv.h"
#include "gtm/answer/gtm_metrics.h"

enum {
	V4_BITS = 24, /* spoofing any address of a network floods all of it */
	V6_BITS = 56,
	MAX_SIMILAR = 256,
};

struct rrl {
	struct gcra_rate rate;
	uint32_t slip;
	_Atomic uint32_t n_limited;
	struct rate_table *table;
	struct prefix_set *exempt;
};

int rrl_new(const struct rrl_conf *conf, struct rrl **ret_limit)
{
	struct rrl *limit = calloc(1, sizeof(*limit));

	if (!limit)
		return err_new(-ENOMEM);
	limit->rate.interval_ns = (int64_t)(1e9 / conf->rate_per_s);
	limit->rate.burst = (uint32_t)conf->rate_per_s;
	limit->slip = conf->slip;
	int r = rate_table_new(conf->max_networks, &limit->table);
	if (r == 0)
		r = prefix_set_new(conf->exempt, conf->n_exempt, &limit->exempt);
	if (r < 0) {
		rrl_free(limit);
		return err_pass(r);
	}
	*ret_limit = limit;
	return 0;
}

void rrl_free(struct rrl *limit)
{
	if (!limit)
		return;
	rate_table_unref(limit->table);
	prefix_set_free(limit->exempt);
	free(limit);
}

enum rrl_action rrl_check(struct rrl *limit, const struct addr *to, struct span similar, mono_t now)
{
	struct {
		struct prefix network;
		uint8_t similar[MAX_SIMILAR];
	} key;
	struct rate_slot place;

	MUST(similar.len <= MAX_SIMILAR);
	key.network = prefix_of(to, addr_ip(to).len == 4 ? V4_BITS : V6_BITS);
	memcpy(key.similar, similar.at, similar.len);
	(void)rate_table_lock(limit->table, span_of(&key, sizeof(key.network) + similar.len),
			      now.ns, true, &place);
	bool passes = gcra_take(&limit->rate, now, place.number).passes;
	rate_table_unlock(&place);
	if (passes || prefix_set_has(limit->exempt, to))
		return RRL_SEND;
	uint32_t n = atomic_fetch_add_explicit(&limit->n_limited, 1, memory_order_relaxed) + 1;
	return limit->slip && n % limit->slip == 0 ? RRL_SLIP : RRL_DROP;
}

/* An attacker must not get new counters by varying the name, so nonexistent names and wildcard
 * matches count under their zone. */
static enum rrl_action check_rrl(const struct dns_response *a)
{
	const struct query *q = &a->question->query;
	const struct zone *zone = a->question->seek.zone;
	uint8_t similar[1 + ZONE_MAX_NAME] = { a->rcode };
	struct span name = zone ? zone_name(zone) : SPAN_NONE;

	if (a->rcode == RCODE_NOERROR && a->n_records[SECTION_ANSWER] && !a->by_wildcard)
		name = span_of(q->name, q->name_len);
	if (name.len)
		memcpy(similar + 1, name.at, name.len);
	return rrl_check(a->ctx->limit, a->from, span_of(similar, 1 + name.len),
			 loop_now(a->ctx->loop));
}

/* A valid server cookie proves that the source address is not spoofed. */
static bool has_valid_cookie(const struct dns_response *a)
{
	struct span cookie = a->question->query.cookie;

	return cookie.len && cookie_is_valid(server_cookies(a->ctx->self), cookie, a->from,
					     loop_wall_s(a->ctx->loop));
}

bool apply_rrl(struct dns_response *a)
{
	enum rrl_action action = check_rrl(a);

	if (action == RRL_SEND || has_valid_cookie(a))
		return true;
	metric_add(a->ctx->metrics, GTM_METRIC_LIMITED, 1);
	if (action == RRL_DROP)
		return false;
	memset(a->n_records, 0, sizeof(a->n_records));
	a->len = DNS_HEAD;
	add_question(a);
	a->truncated = true;
	return true;
}
