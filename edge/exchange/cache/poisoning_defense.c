/* SPDX-License-Identifier: Apache-2.0
 *
 * poisoning_defense: prevents cache poisoning. Removes input that is not in the cache key from an
 * origin request whose response may be shared.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/exchange/route/rewrite_stage.h"
#include "edge/http/accept_encoding.h"
#include "edge/http/range.h"

/* Prefixes of headers that frameworks use to override the URL, host or method. The key does not
 * contain them, so a shared response must not depend on them (cache poisoning). */
static const char *const unkeyed_prefixes[] = {
	"x-original-", "x-rewrite-",    "x-http-",           "x-method-override",
	"x-host",      "x-request-uri", "x-envoy-original-",
};

static bool is_unkeyed_override(const struct cache_key_conf *key, struct span name)
{
	if (name.len == 0 || (name.at[0] | 0x20) != 'x')
		return false;
	if (span_in_nocase(name, key->headers, key->n_headers))
		return false; /* the key contains it */
	for (size_t i = 0; i < ARRAY_LEN(unkeyed_prefixes); i++) {
		struct span prefix = span_str(unkeyed_prefixes[i]);
		if (http_name_reads_as(span_first(name, prefix.len), prefix))
			return true;
	}
	return false;
}

/* The key has only the set of accepted encodings, so the origin gets no more than that. */
static int normalize_encodings(struct http_head *upstream, struct arena *arena)
{
	char text[ACCEPT_ENCODING_TEXT_BYTES];
	struct accept_encoding accept;

	if (!http_head_find(upstream, HTTP_NAME_ACCEPT_ENCODING))
		return 0;
	accept_encoding_read(upstream, &accept);
	struct span value = accept_encoding_text(&accept, HTTP_CODINGS_ALL, text);
	value = value.len ? arena_copy(arena, value) : SPAN_LIT("identity");
	return value.at ? err_pass(http_head_set(upstream, HTTP_NAME_ACCEPT_ENCODING, value))
			: err_new(-ENOBUFS);
}

static int strip_unkeyed_input(struct exchange *x, struct http_head *upstream, struct arena *arena)
{
	static const enum http_name parts[] = {
		HTTP_NAME_RANGE,         HTTP_NAME_IF_RANGE,          HTTP_NAME_IF_MATCH,
		HTTP_NAME_IF_NONE_MATCH, HTTP_NAME_IF_MODIFIED_SINCE, HTTP_NAME_IF_UNMODIFIED_SINCE,
	};
	const struct cache_key_conf *key = &cache_rules_conf(x->lookup->rules)->key;
	const struct http_head sent = *upstream;
	uint16_t n = 0;

	for (size_t i = 0; i < ARRAY_LEN(parts); i++)
		http_head_remove(upstream, parts[i]);
	for (uint16_t i = 0; i < upstream->n_headers; i++) {
		if (!is_unkeyed_override(key, upstream->headers[i].name))
			upstream->headers[n++] = upstream->headers[i];
	}
	upstream->n_headers = n;
	int r = normalize_encodings(upstream, arena);
	return r < 0 ? err_pass(r)
		     : err_pass(cache_key_target(key, &sent, arena, &upstream->target));
}

bool shared_request_differs(struct exchange *x)
{
	const struct cache_key_conf *key = &cache_rules_conf(x->lookup->rules)->key;
	struct span target;

	for (uint16_t i = 0; i < x->request->n_headers; i++) {
		if (is_unkeyed_override(key, x->request->headers[i].name))
			return true;
	}
	return selection_is_requested(x->request) ||
	       cache_key_target(key, x->cache_req, x->arena, &target) < 0 ||
	       !span_eq(target, x->cache_req->target);
}

int build_shared_request(struct exchange *x, struct arena *arena, struct http_head *ret_upstream)
{
	struct http_head normalized = *x->request;

	normalized.arena = arena;
	rewrite_apply_url(x, &normalized);
	int r = cache_key_authority(x->request, arena, &normalized.authority);
	if (r == 0)
		r = forward_request(x->config->forward, &normalized, &x->client, x->conn, arena,
				    ret_upstream);
	if (r == 0)
		r = strip_unkeyed_input(x, ret_upstream, arena);
	return r < 0 ? err_pass(r) : err_pass(rewrite_request_headers(x, ret_upstream));
}
