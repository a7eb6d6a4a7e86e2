/* SPDX-License-Identifier: Apache-2.0
 *
 * fill: fetches a response from an origin, or another edge, into the cache. The object grows while
 * all waiting requests read it, on any thread (edge/cache/memory_store.h). The fill runs on its
 * worker's thread.
 *
 * A fill can outlive the exchange that started it (the leader), or have none. If the response is
 * not cacheable, the leader takes over the fetch, and each waiter sends its own request.
 */
#pragma once

#include "edge/cache/cacheability_rules.h"
#include "edge/cache/memory_store.h"
#include "edge/fetch/fetch.h"

struct fill;

/* The slice that a fill requests. */
struct fill_slice {
	uint64_t bytes; /* of each slice; 0: the whole response is requested */
	uint64_t index;
	uint64_t version;         /* the representation that is expected; 0: unknown */
	bool continues;           /* it continues a response that another slice began */
	struct cache_key url_key; /* the URL's key, for a response that is not a slice */
};

struct fill_setup {
	struct worker_context *ctx;
	struct worker_config *config; /* a reference is taken */
	uint32_t pool;
	struct pool_request pool_req;
	const struct request_timeouts *timeouts; /* in `config`; NULL: the pool's */
	struct fetch_route route;                /* in `config`; the spans are copied */
	bool follows_reload;                     /* as in fetch_setup */
	const struct cache_rules *rules;         /* in `config` */
	struct cache_inflight *inflight;         /* the reference moves to the fill */
	const struct cache_key *key;             /* copied */
	struct cache_object *stored;             /* to revalidate, or NULL; a reference is taken */
	const struct http_head *cache_req;       /* as the cache sees it; copied */
	const struct http_head *request;         /* for the origin; copied, and made conditional */
	const struct addr *from, *to;            /* copied; NULL: unknown */
	const struct fill_slice *slice;          /* copied; NULL: the whole response */
	struct exchange *x;                      /* the request that causes the fill */
	bool is_leader;                          /* it waits; false for a background fill */
	bool is_for_leader; /* it is cancelled if the leader leaves before the response */
};

/* Errors: -ENOMEM, -ENOBUFS; the in-flight fetch has then failed, and its reference is released. */
int fill_begin(const struct fill_setup *setup, struct fill **ret_fill);
/* Detaches the leader. The fill continues, unless it `is_for_leader`. */
void fill_detach(struct fill *fill);
/* Ends hit-for-pass if this response, to a request that started no fill, was cacheable. */
void fill_observe_passed(struct exchange *x, const struct http_head *head);
/* Ends all fills when the worker stops. */
void fill_stop_all(struct worker_context *ctx);
/* Call it after the worker's configuration or origins have changed: fill_removed_origin.c. */
void fill_check_origins(struct worker_context *ctx);
