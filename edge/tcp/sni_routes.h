/* SPDX-License-Identifier: Apache-2.0
 *
 * sni_routes: which pool a connection goes to, by what its client asks for in TLS. The first route
 * that fits has it, in the order of the configuration. Immutable: any thread.
 */
#pragma once

#include "edge/origin/pool_conf.h"
#include "edge/tcp/tcp_conf.h"

#include "core/base/span.h"

struct tcp_routes;

/* `conf` is borrowed for its life; each pool that it names is one of `pools`. Errors: -ENOMEM. */
int tcp_routes_new(const struct tcp_conf *conf, const struct pool_conf *pools, size_t n_pools,
		   struct tcp_routes **ret_routes);
void tcp_routes_free(struct tcp_routes *routes); /* NULL is fine */
const struct tcp_conf *tcp_routes_conf(const struct tcp_routes *routes);

enum { TCP_NO_POOL = UINT32_MAX };
/* The pool's place among `pools`. `server_name` and `alpn` as in struct tls_hello; empty: none. */
uint32_t tcp_routes_find(const struct tcp_routes *routes, struct span server_name,
			 struct span alpn);
/* Does the route take whoever asks for this name (or for any that fits it: "*.a.example"), as far
 * as names go? */
bool tcp_route_has_name(const struct tcp_route_conf *route, struct span server_name);
