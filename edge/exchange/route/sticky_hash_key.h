/* SPDX-License-Identifier: Apache-2.0
 *
 * sticky_hash_key: sticky sessions and traffic splitting. It selects a route's pool, builds the
 * input for origin selection, and sets the cookies that keep a client at its pool and origin.
 */
#pragma once

#include "edge/fetch/worker_context.h"
#include "edge/http/message.h"

struct exchange;

enum { STICKY_COOKIE_BYTES = 512 };

/* The hashes for `client_hash` and `hash`, equal on all edges. 0 means no key, and the origin is
 * then selected at random. The key is expanded in the arena. */
uint64_t sticky_client_hash(const struct addr *client);
uint64_t sticky_key_hash(const struct worker_pool *pool, struct request_info *info,
			 struct arena *arena);

/* `pool_at` is an index into the worker's configuration. */
struct pool_request sticky_pool_request(struct exchange *x, uint32_t pool_at);
/* Sets the session cookie if the origin differs from the one in the client's. Errors: -ENOBUFS. */
int sticky_add_cookie(const struct exchange *x, struct http_head *head);
/* Adds a Set-Cookie header. `pair` is "name=value". Errors: -ENOBUFS. */
int sticky_write_cookie(const struct exchange *x, const struct pool_sticky_conf *conf,
			const char *pair, struct http_head *head);
