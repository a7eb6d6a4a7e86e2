/* SPDX-License-Identifier: Apache-2.0
 *
 * peer_serve: an origin only ever gets a fill's request from here, never a client's own. Wherever
 * the lookup would bypass the cache, the owner declines instead.
 */
#include "edge/exchange/cache/peer_serve.h"

#include "cluster/agent/edge_tls_context.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "edge/cache/coherence.h"
#include "edge/exchange/cache/slices_priv.h"
#include "edge/exchange/route/location_rewrite.h"
#include "edge/exchange/route/sticky_hash_key.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/http/edge_metrics_list.h"

/* ---- the request ---- */

/* The revision keeps a canary's responses among the canaries. The settings decide what an object
 * is, and whether it may contain one client's data. */
uint64_t peer_serve_digest(const struct exchange *x)
{
	const struct cache_rules_conf *conf = cache_rules_conf(x->lookup->rules);
	uint64_t seed = x->config->revision + conf->slice_bytes * 4 + (uint64_t)conf->set_cookie;

	for (size_t i = 0; i < conf->n_ignore; i++)
		seed = hash_fixed(span_str(conf->ignore[i]), seed);
	return hash_fixed(lookup_base_key(x), seed);
}

bool peer_serve_begin(struct exchange *x)
{
	x->peer_serve = ARENA_NEW(x->arena, struct peer_serve);
	return x->peer_serve && share_header_take_request(x->request, &x->peer_serve->request) &&
	       x->request->method == HTTP_METHOD_GET && lookup_applies(x->request);
}

bool peer_serve_admit(struct exchange *x)
{
	struct peer_serve *serve = x->peer_serve;

	serve->asked_seq = cache_next_seq(cache_rules_store(x->lookup->rules));
	serve->slice = (struct fill_slice){ .index = serve->request.slice_index,
					    .continues = peer_serve_has(x, SHARE_CONTINUES),
					    .url_key = x->lookup->key };
	if (serve->request.waited_ms)
		x->lookup->waits_since =
			mono_add_ms(x->began_at, -(int64_t)serve->request.waited_ms);
	x->lookup->bypass |= peer_serve_has(x, SHARE_REVALIDATE);
	/* Without a revision, one of the two edges may not have been reloaded yet. */
	return serve->request.digest == peer_serve_digest(x) &&
	       scope_access_allows(&cache_rules_conf(x->lookup->rules)->scope.access,
				   &serve->request.access);
}

/* ---- the lookup ---- */

int peer_serve_find(struct exchange *x, struct cache_found *ret_found)
{
	struct cache_lookup *lookup = x->lookup;
	struct fill_slice *slice = &x->peer_serve->slice;
	struct cache_part part;

	lookup->key = slice->url_key;
	slice->bytes = 0;
	int r = lookup_find(x, &lookup->key, x->arena, ret_found);
	if (r < 0 || !peer_serve_has(x, SHARE_SLICE) ||
	    (!slice->continues && (ret_found->pass || slices_are_off(x, &lookup->key, ret_found))))
		return err_pass(r);
	cache_object_unref(TAKE(ret_found->object));
	slice->bytes = cache_rules_conf(lookup->rules)->slice_bytes;
	slice->version = x->peer_serve->request.slice_version ?: ret_found->slices.version;
	r = cache_key_slice(&slice->url_key, slice->index, x->arena, &lookup->key);
	if (r == 0)
		r = lookup_find(x, &lookup->key, x->arena, ret_found);
	if (r == 0 && ret_found->object &&
	    !slices_part(slice->bytes, slice->index, ret_found->object, &part)) {
		cache_remove(cache_rules_store(lookup->rules),
			     ret_found->object); /* another size */
		cache_object_unref(TAKE(ret_found->object));
	}
	return err_pass(r);
}

bool peer_serve_accepts(const struct exchange *x, const struct cache_object *object)
{
	const struct fill_slice *slice = &x->peer_serve->slice;
	struct reuse_expiry expiry;
	struct cache_part part;

	cache_object_expiry(object, &expiry);
	if (peer_serve_has(x, SHARE_NEEDS_FRESH) && expiry.stale_at_s <= lookup_now_s(x))
		return false;
	return !slice->bytes || object->status != 206 ||
	       (slices_part(slice->bytes, slice->index, object, &part) &&
		(!slice->version || part.version == slice->version));
}

/* ---- the response ---- */

static void drop_peer_body(struct http_head *head)
{
	head->body = HTTP_BODY_NONE;
	head->has_length = false;
}

/* If the origin has just sent a body, it may have changed although its validators have not. */
void peer_serve_select(const struct exchange *x, struct http_head *head)
{
	uint64_t validators = x->peer_serve->request.validators;

	if (validators && head->has_length && head->status < 500 &&
	    (!x->needs_origin || x->lookup->outcome == LOOKUP_REVALIDATED ||
	     x->lookup->outcome == LOOKUP_STALE) &&
	    validators == share_header_validators(head, head->body_length)) {
		head->status = 304;
		drop_peer_body(head);
	}
}

static bool describe_object(struct exchange *x, struct share_response *response)
{
	static const enum share_result results[LOOKUP_N_OUTCOMES] = {
		[LOOKUP_HIT] = SHARE_HIT,
		[LOOKUP_STALE] = SHARE_STALE,
		[LOOKUP_COLLAPSED] = SHARE_COLLAPSED,
		[LOOKUP_REVALIDATED] = SHARE_REVALIDATED,
		[LOOKUP_MISS] = SHARE_MISS,
		[LOOKUP_BYPASS] = SHARE_MISS,
		[LOOKUP_PEER] = SHARE_HIT,
	};
	struct cache_object *object = x->lookup->reader.object;

	if (!peer_serve_has(x, SHARE_ONLY_IF_CACHED))
		cache_object_set_copy(object, false);
	response->result = results[lookup_result(x->lookup)];
	response->detail = coherence_stamp(cache_rules_store(x->lookup->rules), object,
					   x->peer_serve->asked_seq, response->now_s, x->arena);
	response->tags = cache_object_tags(object);
	response->n_tags = object->n_tags;
	cache_object_expiry(object, &response->expiry);
	bool hides_failure = response->result == SHARE_STALE && x->needs_origin;
	return response->detail.len && (response->is_same_region || !hides_failure);
}

/* A session must begin at an origin that the client's edge uses too. */
static bool describe_passed(struct exchange *x, struct http_head *head,
			    struct share_response *response)
{
	response->result = SHARE_PASS;
	response->version_major = head->version_major;
	response->version_minor = head->version_minor;
	response->detail = head->reason;
	return !x->config->pools[x->pool].conf->sticky.set ||
	       (response->is_same_region && sticky_add_cookie(x, head) == 0);
}

/* Returns false to decline. Another region has other origins, and gets no failure of these. An edge
 * of this region does, because it would only repeat a request that they have already failed. */
static bool describe_response(struct exchange *x, struct http_head *head,
			      struct share_response *response)
{
	if (!x->lookup)
		return false;
	if (x->is_local && x->reason == REASON_RESCUE_DECLINED) {
		enum lookup_outcome outcome = x->lookup->outcome;

		response->result = outcome == LOOKUP_BYPASS ? SHARE_BYPASS : SHARE_UNCACHEABLE;
		return outcome == LOOKUP_BYPASS || outcome == LOOKUP_PASS;
	}
	if (x->is_local) {
		enum retry_cause cause = retry_cause_of(x->reason, false);

		response->result = SHARE_FAILED;
		response->detail = span_str(reason_name(x->reason));
		return response->is_same_region && (cause == RETRY_TIMEOUT || cause == RETRY_RESET);
	}
	if (head->status >= 500 && !response->is_same_region)
		return false;
	response->variant = share_header_variant(head, x->cache_req);
	response->origin = location_find_origin(x, head);
	return x->fetch ? describe_passed(x, head, response) : describe_object(x, response);
}

static int mark_peer_response(struct exchange *x, struct http_head *head)
{
	struct share_response response = {
		.is_checked = true,
		.is_same_region = strcmp(x->from_edge->region, x->ctx->region) == 0,
		.now_s = lookup_now_s(x),
	};

	http_head_remove(head, HTTP_NAME_MERIDIAN_RESCUE); /* an origin must not cause a retry */
	if (x->is_local)
		drop_peer_body(head);
	if (describe_response(x, head, &response) &&
	    share_header_add_response(head, &response) == 0) {
		metric_add(x->ctx->metrics,
			   response.result <= SHARE_COLLAPSED ? EDGE_METRIC_PEER_SERVE_HIT
							      : EDGE_METRIC_PEER_SERVE_MISS,
			   1);
		return 0;
	}
	metric_add(x->ctx->metrics, EDGE_METRIC_PEER_SERVE_DECLINED,
		   !peer_serve_has(x, SHARE_ONLY_IF_CACHED));
	return err_pass(http_head_add(head, HTTP_NAME_MERIDIAN_RESCUE, SPAN_LIT("declined")));
}

int peer_serve_on_head(struct exchange *x, struct http_head *head, unsigned points)
{
	if (x->reason == REASON_RESCUE_DECLINED || x->reason == REASON_NOT_CACHED)
		head->status = 421; /* nothing has failed, so the access log shows no 5xx */
	else if ((points & ON_SEND) && x->needs_origin)
		(void)outcome_on_head(x, head);
	return points == ON_SEND ? 0 : err_pass(mark_peer_response(x, head));
}
