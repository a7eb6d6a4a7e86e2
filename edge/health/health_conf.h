/* SPDX-License-Identifier: Apache-2.0
 *
 * health_conf: what a configuration says of how the origins of a pool are checked.
 * edge/conf/conf_health.c binds it; what is here was checked. Borrowed from the configuration by
 * all that use it.
 */
#pragma once

#include "core/base/addr.h"

/* Exactly one of the kinds is set. */
struct check_header_conf {
	const char *name, *value;
};

/* Of what a health check sends. */
enum { CHECK_MAX_HEADERS = 64, CHECK_MAX_HEADER_BYTES = 16384, CHECK_MAX_PATH_BYTES = 8192 };

struct http_check_conf {
	bool set;
	const char *method, *path;
	const char *host; /* NULL: the origin's address as written */
	struct check_header_conf *headers;
	size_t n_headers;
	const char **expect; /* statuses that pass: "200", "200-299"; none: 200 to 399 */
	size_t n_expect;
	const char *body; /* what the answer's must hold; NULL: anything */
};

struct grpc_check_conf {
	bool set;
	const char *service; /* "": the whole server */
	const char *host;    /* the authority; NULL: the origin's address as written */
};

/* Over plain TCP, or over TLS. */
struct conn_check_conf {
	bool set;
	const char *send;   /* NULL: nothing */
	const char *expect; /* what must come; NULL: nothing need */
};

struct health_check_conf {
	bool set;
	struct http_check_conf http;
	struct grpc_check_conf grpc;
	struct conn_check_conf tcp, tls;
	struct addr address; /* asked instead of the origin's; no length: none */
	uint32_t port;       /* likewise; 0: none */
	int64_t interval_ms, fast_interval_ms, down_interval_ms; /* the two last: 0: interval_ms */
	int64_t timeout_ms;
	uint32_t jitter_pct;
	uint32_t rise, fall;
	int64_t certificate_warn_ms; /* before it expires; 0: never */
};
