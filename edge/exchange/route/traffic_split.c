/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic_split: selects the pool of a route with `split`, by `split_cookie`, `split_by` or
 * the client's address, and sets the cookie.
 */
#include "edge/exchange/route/traffic_split.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/must.h"
#include "edge/exchange/route/sticky_hash_key.h"
#include "edge/exchange/state_machine/api.h"
#include "edge/http/query_cookies.h"

/* The attributes of the cookie that records a route's pool. */
static const struct pool_sticky_conf split_cookie = {
	.path = "/",
	.ttl_ms = 30LL * 86400 * MS_PER_S,
	.http_only = true,
	.same_site = SAME_SITE_LAX,
};

/* ---- points and weights ---- */

/* The ranges are in configuration order. */

uint32_t split_point_of(struct span key, uint64_t seed)
{
	uint64_t high = hash_fixed(key, seed) >> 32;

	return (uint32_t)(high * SPLIT_POINTS >> 32);
}

bool split_point_parse(struct span text, uint32_t *ret_point)
{
	uint64_t point;

	if (!span_to_u64(text, SPLIT_POINTS - 1, &point))
		return false;
	*ret_point = (uint32_t)point;
	return true;
}

size_t split_choose(const struct split_conf *split, uint32_t point)
{
	uint64_t total = 0, end = 0;

	for (size_t i = 0; i < split->n_parts; i++)
		total += split->parts[i].weight;
	MUST(total && point < SPLIT_POINTS);
	for (size_t i = 0; i < split->n_parts; i++) {
		end += split->parts[i].weight;
		if (point * total < end * SPLIT_POINTS)
			return i;
	}
	UNREACHABLE();
}

/* ---- the request ---- */

/* The hash is seeded per service. Otherwise the same clients would get every canary. */
static int split_point_make(struct exchange *x)
{
	uint64_t seed = hash_fixed(span_str(x->service->conf->name), 0);
	struct span key = SPAN_LIT("");
	struct request_info info;

	if (x->route->split_by) {
		exchange_info(x, &info);
		key = var_expand(x->route->split_by, &info, x->arena);
	}
	if (!key.at)
		return err_new(-ENOBUFS);
	x->split_point = split_point_of(key.len ? key : addr_ip(x->client.addr), seed);
	return 0;
}

int sticky_select_pool(struct exchange *x)
{
	const struct split_conf *split = &x->route->conf->proxy.split;
	struct span value;
	int r = 0;

	x->pool = x->route->pool;
	if (!x->route->split_pools)
		return 0;
	if (!split->cookie ||
	    !http_pairs_find(http_cookie_pairs(x->request), span_str(split->cookie), &value) ||
	    !split_point_parse(value, &x->split_point)) {
		x->split_is_new = split->cookie != NULL;
		r = split_point_make(x);
	}
	if (r == 0)
		x->pool = x->route->split_pools[split_choose(split, x->split_point)];
	return err_pass(r);
}

int sticky_add_split_cookie(const struct exchange *x, struct http_head *head)
{
	char pair[STICKY_COOKIE_BYTES];

	if (!x->split_is_new)
		return 0;
	snprintf(pair, sizeof(pair), "%s=%0*u", x->route->conf->proxy.split.cookie, SPLIT_DIGITS,
		 x->split_point);
	return err_pass(sticky_write_cookie(x, &split_cookie, pair, head));
}
