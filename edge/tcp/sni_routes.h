/* SPDX-License-Identifier: Apache-2.0
 *
 * sni_routes: selects the pool for a TCP connection by its TLS server name (SNI) and ALPN. The
 * first matching route wins, in configuration order. Immutable; any thread.
 */
#pragma once

#include "edge/origin/pool_conf.h"
#include "edge/tcp/tcp_conf.h"

#include "core/base/span.h"

struct tcp_routes;

/* `conf` must outlive the routes, and name only pools in `pools`. Errors: -ENOMEM. */
int tcp_routes_new(const struct tcp_conf *conf, const struct pool_conf *pools, size_t n_pools,
		   struct tcp_routes **ret_routes);
void tcp_routes_free(struct tcp_routes *routes); /* accepts NULL */
const struct tcp_conf *tcp_routes_conf(const struct tcp_routes *routes);

enum { TCP_NO_POOL = UINT32_MAX };
/* Returns an index into `pools`. `server_name` and `alpn` are as in struct tls_hello. */
uint32_t tcp_routes_find(const struct tcp_routes *routes, struct span server_name,
			 struct span alpn);
/* Whether the route's names match this name, or every name under a wildcard like "*.a.example". */
bool tcp_route_has_name(const struct tcp_route_conf *route, struct span server_name);
