/* SPDX-License-Identifier: Apache-2.0
 *
 * check: one active health check of one origin, over HTTP, gRPC, TCP or TLS. Control
 * thread only.
 */
#pragma once

#include "core/conf/status_set.h"
#include "core/net/http_client.h"
#include "core/tls/tls.h"
#include "edge/health/health_conf.h"

/* Shared by all checks of one origin, and borrowed for each check's lifetime. */
struct check_target {
	struct loop *loop;
	struct http_client *fetcher;
	const struct health_check_conf *conf;
	struct status_set expect; /* HTTP statuses that pass */
	const char *server;       /* host:port as configured */
	const char *server_name;  /* for SNI and verification */
	struct addr addr;
	bool proxy_header; /* send a PROXY protocol header */
	bool http2;        /* without TLS: by prior knowledge */
	/* TCP and TLS checks use the context. The HTTP client needs the same settings as files. */
	struct tls_context *tls; /* NULL: no TLS */
	const char *ca_file, *certificate_file, *key_file;
	bool insecure;
	int tls_version; /* as in struct http_call_request */
};

enum { CHECK_REASON_BYTES = 96 };
struct check_result {
	bool passed;
	const char *reason;          /* "" if it passed; valid during the callback */
	int64_t certificate_until_s; /* expiry; 0: no certificate was seen */
};
typedef void (*check_fn)(const struct check_result *result, void *arg);

struct health_check {
	const struct check_ops *ops;
};
struct check_ops {
	void (*cancel)(struct health_check *check);
};

/* Calls fn once, in a later turn, unless cancelled; the check is freed by then. Errors: -ENOMEM and
 * local connect errors, which imply nothing about the origin. */
int check_start(const struct check_target *target, check_fn fn, void *arg,
		struct health_check **ret_check);
/* Only before fn has run. Accepts NULL. */
void check_cancel(struct health_check *check);

/* For check_start(). check_conn_start() does TCP and TLS. */
int check_http_start(const struct check_target *target, check_fn fn, void *arg,
		     struct health_check **ret_check);
int check_grpc_start(const struct check_target *target, check_fn fn, void *arg,
		     struct health_check **ret_check);
int check_conn_start(const struct check_target *target, check_fn fn, void *arg,
		     struct health_check **ret_check);
