/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_stage: the service's rules run first, then the route's.
 */
#include "edge/exchange/route/rewrite_stage.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/location_rewrite.h"
#include "edge/exchange/route/sticky_hash_key.h"
#include "edge/exchange/route/traffic_split.h"
#include "edge/http/host.h"
#include "edge/route/route_select.h"

/* ---- the request ---- */

static bool has_request_rules(const struct exchange *x)
{
	return x->service->request_rules || x->route->request_rules;
}

static void info_with_pool(const struct exchange *x, struct request_info *ret_info)
{
	exchange_info(x, ret_info);
	if (x->route->conf->proxy.set)
		ret_info->pool = x->config->pools[x->pool].conf->name;
}

static int apply_request_rules(const struct exchange *x, struct http_head *head)
{
	struct request_info info;

	info_with_pool(x, &info);
	int r = header_rules_apply(x->service->request_rules, &info, head);
	return r < 0 ? err_pass(r)
		     : err_pass(header_rules_apply(x->route->request_rules, &info, head));
}

/* Expands a configured Host header. An empty result keeps the client's. */
static int rewrite_host(struct exchange *x)
{
	const struct header_rules *rules = x->route->request_rules;
	struct request_info info;

	if (!header_rules_host(rules))
		rules = x->service->request_rules;
	if (!header_rules_host(rules))
		return REWRITE_STAGE_OK;
	info_with_pool(x, &info);
	int r = header_rules_expand_host(rules, &info, x->arena, &x->authority);
	if (r < 0)
		return err_pass(r);
	return r == HTTP_HOST_OK ? REWRITE_STAGE_OK : REWRITE_STAGE_INVALID;
}

/* Builds the request as the cache sees it. */
static int build_cache_request(struct exchange *x)
{
	enum { SPARE_HEADERS = 8 };
	size_t n_max = MIN((size_t)x->request->n_headers + SPARE_HEADERS, (size_t)HTTP_MAX_HEADERS);
	struct http_head *head = arena_take(x->arena, sizeof(*head));
	struct http_header *headers = arena_take(x->arena, n_max * sizeof(*headers));

	if (!head || !headers)
		return err_new(-ENOBUFS);
	*head = *x->request;
	head->arena = x->arena;
	head->headers = headers;
	head->max_headers = (uint16_t)n_max;
	memcpy(headers, x->request->headers, x->request->n_headers * sizeof(*headers));
	x->cache_req = head;
	return err_pass(apply_request_rules(x, head));
}

static int rewrite_request_url(struct exchange *x)
{
	struct request_info info;

	if (!x->route->rewrite || !span_starts(x->request->path, SPAN_LIT("/")))
		return REWRITE_STAGE_OK;
	const struct http_head *request =
		route_rewrite_input(x->route, x->request, x->path, x->arena);
	if (!request)
		return err_new(-ENOBUFS);
	info_with_pool(x, &info);
	switch (rewrite_target(x->route->rewrite, request, &info, x->arena, &x->url)) {
	case REWRITE_DONE:
		return REWRITE_STAGE_OK;
	case REWRITE_TRAVERSAL:
		return REWRITE_STAGE_INVALID;
	default:
		return err_new(-ENOBUFS);
	}
}

static int respell_captures(struct exchange *x)
{
	const struct match_request request = { .head = x->request,
					       .path = x->path,
					       .scratch = x->config->scratch,
					       .arena = x->arena };

	return route_respell_captures(x->route, &request, &x->captures) ? 0 : err_new(-ENOBUFS);
}

int rewrite_stage_begin(struct exchange *x)
{
	bool proxied = x->route->conf->proxy.set; /* a files route may fall back to a pool */
	int r = x->route->regex ? respell_captures(x) : 0;

	if (r == 0 && proxied)
		r = sticky_select_pool(x);
	if (r == 0)
		r = rewrite_request_url(x);
	if (r != REWRITE_STAGE_OK || !proxied || !has_request_rules(x))
		return r;
	r = rewrite_host(x);
	if (r == REWRITE_STAGE_OK && x->route->cache)
		r = build_cache_request(x);
	return r;
}

void rewrite_apply_url(const struct exchange *x, struct http_head *head)
{
	if (!x->url.target.at)
		return;
	head->target = x->url.target;
	head->path = x->url.path;
	head->query = x->url.query;
}

static int key_add_template(const struct var_template *template, struct request_info *info,
			    struct arena *arena, struct cache_key *key)
{
	if (!template)
		return 0;
	struct span more = var_expand(template, info, arena);
	return more.at ? err_pass(cache_key_add(key, more, arena, key)) : err_new(-ENOBUFS);
}

/* The pools of one route may respond differently to the same URL. */
static int key_add_pool(const struct exchange *x, uint32_t pool_at, struct cache_key *key)
{
	const char *more = arena_printf(x->arena, "\np%s", x->config->pools[pool_at].conf->name);

	return more ? err_pass(cache_key_add(key, span_str(more), x->arena, key))
		    : err_new(-ENOBUFS);
}

int rewrite_cache_key(const struct exchange *x, const struct route *route, uint32_t pool_at,
		      const struct http_head *request, struct cache_key *ret_key)
{
	const struct cache_key_conf *conf = &cache_rules_conf(route->cache)->key;
	struct http_head known = *request;
	struct request_info info;

	/* Variables and forwarding headers count as received, before the header rules. */
	known.headers = x->request->headers;
	known.n_headers = x->request->n_headers;
	int r = cache_key_make(conf, request, x->arena, ret_key);
	if (r == 0)
		r = cache_key_forwarded(&known, request, x->client.trusted, x->arena, ret_key);
	if (r == 0 && route->split_pools)
		r = key_add_pool(x, pool_at, ret_key);
	if (r < 0 || (!x->service->key_vars && !route->key_vars))
		return err_pass(r);
	info_with_pool(x, &info);
	info.request = &known;
	r = key_add_template(x->service->key_vars, &info, x->arena, ret_key);
	return r < 0 ? err_pass(r)
		     : err_pass(key_add_template(route->key_vars, &info, x->arena, ret_key));
}

int rewrite_request_headers(const struct exchange *x, struct http_head *upstream)
{
	if (x->authority.len)
		upstream->authority = x->authority;
	return has_request_rules(x) ? err_pass(apply_request_rules(x, upstream)) : 0;
}

int rewrite_for_origin(struct exchange *x, struct http_head *ret_head)
{
	int r = forward_request(x->config->forward, x->request, &x->client, x->conn, x->arena,
				ret_head);

	if (r < 0)
		return err_pass(r);
	rewrite_apply_url(x, ret_head);
	return err_pass(rewrite_request_headers(x, ret_head));
}

/* ---- the response ---- */

static bool response_is_from_origin(const struct exchange *x)
{
	return !x->is_local && (x->fetch || x->lookup);
}

int rewrite_origin_headers(const struct exchange *x, struct http_head *head)
{
	if (!x->service || !x->route || !response_is_from_origin(x))
		return 0;
	return err_pass(rewrite_redirect_headers(x, head));
}

int rewrite_response_headers(const struct exchange *x, struct http_head *head)
{
	const struct header_rules *of_service = x->service ? x->service->response_rules : NULL;
	const struct header_rules *of_route = x->route ? x->route->response_rules : NULL;
	struct request_info info;

	if (!of_service && !of_route)
		return 0;
	exchange_info(x, &info);
	info.response = head;
	info.status = head->status;
	info.duration_us = exchange_elapsed_us(x);
	info.is_from_origin = response_is_from_origin(x);
	int r = header_rules_apply(of_service, &info, head);
	if (r == 0)
		r = header_rules_apply(of_route, &info, head);
	/* The refusal of a request whose variables cannot be expanded must still be sent. */
	return x->is_local && x->reason != REASON_DONE ? 0 : err_pass(r);
}
