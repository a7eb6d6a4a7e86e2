/* SPDX-License-Identifier: Apache-2.0
 *
 * sticky: which pool of a route that splits an exchange gets, what the choice of an origin hangs
 * on, and the cookies that keep a client at what it got.
 */
#pragma once

#include "edge/fetch/worker_context.h"
#include "edge/http/message.h"

struct exchange;

/* What `client_hash` and `hash` hash, the same on all edges; 0: nothing is known, and chance
 * decides. The key is expanded in the arena. */
uint64_t choice_client_hash(const struct addr *client);
uint64_t choice_key_hash(const struct exchange_pool *pool, struct facts *facts,
			 struct arena *arena);

/* x->pool, of a route to one or to several. Errors: -ENOBUFS. */
int choice_pool_make(struct exchange *x);
/* The head of any answer: a cookie, if the route's pools are remembered by one and the client has
 * none. Errors: -ENOBUFS. */
int choice_split_add(const struct exchange *x, struct http_head *head);
/* For this pool, by its place in the world. */
struct pool_request choice_make(struct exchange *x, uint32_t pool_at);
/* The head of a fetch's answer: a cookie, if the origin is another than the client's cookie says.
 * Errors: -ENOBUFS. */
int choice_cookie_add(const struct exchange *x, struct http_head *head);
