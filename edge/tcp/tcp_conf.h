/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_conf: the configuration of a TCP (layer 4) listener, as edge/conf/ parsed and checked it.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Matches a connection with one of the names and one of the protocols. An empty list matches all.
 */
struct tcp_route_conf {
	const char **server_names; /* "a.example", "*.a.example" */
	size_t n_server_names;
	const char **alpn; /* "h2" */
	size_t n_alpn;
	const char *pool;
};

struct tcp_conf {
	bool set;
	const char *pool; /* used if no route matches; NULL: the client is rejected */
	struct tcp_route_conf *routes;
	size_t n_routes;
	int64_t idle_timeout_ms;        /* without a byte in either direction */
	int64_t half_closed_timeout_ms; /* after one side's FIN; 0: idle_timeout_ms */
	int64_t keep_alive_ms;          /* conn_keep_alive(), for both sides; 0: never */
};
