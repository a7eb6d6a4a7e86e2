/* SPDX-License-Identifier: Apache-2.0
 *
 * sticky: sticky sessions and traffic splitting. It selects a route's pool, builds the input for
 * origin selection, and sets the cookies that keep a client at its pool and origin.
 */
#pragma once

#include "edge/fetch/worker_context.h"
#include "edge/http/message.h"

struct exchange;

/* The hashes for `client_hash` and `hash`, equal on all edges. 0 means no key, and the origin is
 * then selected at random. The key is expanded in the arena. */
uint64_t choice_client_hash(const struct addr *client);
uint64_t choice_key_hash(const struct exchange_pool *pool, struct facts *facts,
			 struct arena *arena);

/* Sets x->pool. Errors: -ENOBUFS. */
int choice_pool_make(struct exchange *x);
/* Sets the split cookie on any response, if the client needs one. Errors: -ENOBUFS. */
int choice_split_add(const struct exchange *x, struct http_head *head);
/* `pool_at` is an index into the worker's configuration. */
struct pool_request choice_make(struct exchange *x, uint32_t pool_at);
/* Sets the session cookie if the origin differs from the one in the client's. Errors: -ENOBUFS. */
int choice_cookie_add(const struct exchange *x, struct http_head *head);
