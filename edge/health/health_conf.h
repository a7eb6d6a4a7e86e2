/* SPDX-License-Identifier: Apache-2.0
 *
 * health_conf: a pool's validated health check settings, borrowed from the configuration.
 */
#pragma once

#include "core/base/addr.h"

struct check_header_conf {
	const char *name, *value;
};

enum { CHECK_MAX_HEADERS = 64, CHECK_MAX_HEADER_BYTES = 16384, CHECK_MAX_PATH_BYTES = 8192 };

struct http_check_conf {
	bool set;
	const char *method, *path;
	const char *host; /* NULL: the origin's address as written */
	struct check_header_conf *headers;
	size_t n_headers;
	const char **expect; /* statuses that pass: "200", "200-299"; none: 200 to 399 */
	size_t n_expect;
	const char *body; /* text that the body must contain; NULL: any */
};

struct grpc_check_conf {
	bool set;
	const char *service; /* "": the whole server */
	const char *host;    /* the authority; NULL: the origin's address as written */
};

/* A TCP or TLS check. */
struct conn_check_conf {
	bool set;
	const char *send;   /* NULL: nothing */
	const char *expect; /* text that the reply must contain; NULL: no reply is needed */
};

struct health_check_conf {
	bool set;
	struct http_check_conf http;
	struct grpc_check_conf grpc;
	struct conn_check_conf tcp, tls;
	struct addr address; /* checked instead of the origin's; length 0: none */
	uint32_t port;       /* checked instead of the origin's; 0: none */
	int64_t interval_ms, fast_interval_ms, down_interval_ms; /* last two: 0 means interval_ms */
	int64_t timeout_ms;
	uint32_t jitter_pct;
	uint32_t rise, fall;
	int64_t certificate_warn_ms; /* before expiry; 0: never */
};
